/**
 * Prints which share of the blocks (typescript-marks.mjs) some programs have reached, and the lines of the others. A run does not
 * count for a file that has changed since.
 *
 *     REACHED_BLOCKS=$PWD/.cache/reached npm run sweep -w @engram/cluster -- --store
 *     node tools/run.mjs tools/workspace/reached-blocks.ts .cache/reached
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const [directory] = process.argv.slice(2);
if (directory === undefined) throw new Error('Name the directory that REACHED_BLOCKS has filled.');
const { folders, isMeasured, versionOf, blocksIn } = (await import(
  new URL('typescript-marks.mjs', import.meta.url).href
)) as {
  folders: readonly string[];
  isMeasured(path: string): boolean;
  versionOf(text: string): string;
  blocksIn(text: string): readonly { readonly line: number }[];
};
const runs = readdirSync(directory).map(
  (name) => JSON.parse(readFileSync(join(directory, name), 'utf8')) as Record<string, string>,
);

const totals = new Map([...folders, 'all'].map((name) => [name, { reached: 0, blocks: 0 }]));
for (const folder of folders)
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()) {
    if (!isMeasured(`${folder}/${name}`)) continue;
    const text = readFileSync(join(folder, name), 'utf8');
    const [blocks, version] = [blocksIn(text), versionOf(text)];
    const missed = blocks
      .filter((_, at) => !runs.some((run) => run[version]?.[at] === '1'))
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
