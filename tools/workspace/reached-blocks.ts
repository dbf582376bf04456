/**
 * Prints which share of the blocks some programs have reached, and the lines of the others. A block is the body of a function,
 * loop or `catch`, or a branch of `if`, `switch`, `?:`, `&&`, `||` or `??`.
 *
 *     NODE_V8_COVERAGE=$PWD/.cache/reached npm run sweep -w @engram/cluster -- --store
 *     node tools/run.mjs tools/workspace/reached-blocks.ts .cache/reached [SOURCE_FOLDER…]
 */
import { readdirSync, readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { SourceMap, type SourceMapping } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';

const [directory, ...named] = process.argv.slice(2);
if (directory === undefined) throw new Error('Name the directory that NODE_V8_COVERAGE has filled.');
const folders =
  named.length > 0 ? named : ['core', 'node/store', 'node/recovery'].map((name) => `packages/cluster/src/${name}`);
const { load } = (await import(new URL('typescript-hooks.mjs', import.meta.url).href)) as {
  load(url: string, context: object): { source: string | Buffer };
};
const shortCircuits = ['&&', '||', '??'];
const scripts = readdirSync(directory).flatMap(
  (name) => (JSON.parse(readFileSync(join(directory, name), 'utf8')) as { result: Profiler.ScriptCoverage[] }).result,
);

function blocksOf(node: ts.Node): readonly (ts.Node | undefined)[] {
  if (ts.isFunctionLike(node)) return [(node as ts.FunctionLikeDeclaration).body];
  if (ts.isIterationStatement(node, false)) return [node.statement];
  if (ts.isCatchClause(node)) return [node.block];
  if (ts.isIfStatement(node)) return [node.thenStatement, node.elseStatement];
  if (ts.isCaseOrDefaultClause(node)) return [node.statements[0]];
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse];
  return ts.isBinaryExpression(node) && shortCircuits.includes(node.operatorToken.getText()) ? [node.right] : [];
}

function blocksIn(file: string): readonly { readonly line: number; readonly isReached: boolean }[] {
  const url = pathToFileURL(file).href;
  const code = load(url, {}).source.toString();
  const runs = scripts
    .filter((script) => script.url === url)
    .map(({ functions }) => functions.flatMap(({ ranges }) => ranges));
  if (runs.some(([whole]) => whole!.endOffset !== code.length)) throw new Error(`${file} has changed since it ran.`);
  for (const ranges of runs) ranges.sort((a, b) => a.endOffset - a.startOffset - (b.endOffset - b.startOffset));
  const map = new SourceMap(JSON.parse(Buffer.from(code.slice(code.lastIndexOf(',') + 1), 'base64').toString()));
  const source = ts.createSourceFile('compiled.js', code, ts.ScriptTarget.Latest, true);
  const offsets: number[] = [];
  (function visit(node: ts.Node): void {
    for (const block of blocksOf(node)) if (block) offsets.push(block.getStart());
    node.forEachChild(visit);
  })(source);
  return offsets.map((at) => {
    const { line, character } = source.getLineAndCharacterOfPosition(at);
    return {
      line: (map.findEntry(line, character) as SourceMapping).originalLine + 1,
      isReached: runs.some(
        (ranges) => ranges.find(({ startOffset, endOffset }) => startOffset <= at && at < endOffset)?.count,
      ),
    };
  });
}

const totals = new Map([...folders, 'all'].map((name) => [name, { reached: 0, blocks: 0 }]));
for (const folder of folders)
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()) {
    if (!name.endsWith('.ts') || /\.(spec|laws)\.|deprecated/.test(name)) continue;
    const blocks = blocksIn(join(folder, name));
    const missed = blocks
      .filter(({ isReached }) => !isReached)
      .map(({ line }) => line)
      .sort((a, b) => a - b);
    if (missed.length > 0)
      console.log(
        `${join(folder, name)} misses ${missed.length} of ${blocks.length}: ${[...new Set(missed)].join(' ')}`,
      );
    for (const total of [totals.get(folder)!, totals.get('all')!]) {
      total.reached += blocks.length - missed.length;
      total.blocks += blocks.length;
    }
  }
for (const [name, { reached, blocks }] of totals)
  console.log(`${name}: ${((100 * reached) / blocks).toFixed(1)} % of ${blocks} blocks`);
