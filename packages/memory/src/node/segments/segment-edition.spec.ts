import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { transformSync } from 'esbuild';
import { expect, test } from 'vitest';

/** The files that fill a segment. */
const roots = [
  'core/table/memory-table.ts',
  'core/text/analysed-memory.ts',
  'node/expiry-times.ts',
  'node/segments/segment-codec.ts',
];
/** It decides where results are computed, never what they are. */
const leftOut = 'web-assembly.ts';

const source = join(import.meta.dirname, '../..');
const readSource = (path: string): string => readFileSync(join(source, path), 'utf8').replaceAll('\r\n', '\n');
const options = { loader: 'ts', format: 'esm', minifyWhitespace: true, legalComments: 'none' } as const;
const importOf = /import\{([^}]*)\}from"(\.[^"]+)\.js";/g;

const results = new Map<string, string>();

/** Most texts come up several times. */
function transformed(text: string, more: { readonly treeShaking?: true }): string {
  const key = `${more.treeShaking} ${text}`;
  if (!results.has(key)) results.set(key, transformSync(text, { ...options, ...more }).code);
  return results.get(key)!;
}

/**
 * What a file does for the given exports, or for all. That leaves out types, comments, formatting, import paths, and the
 * declarations that only other exports need.
 */
function compile(text: string, used: ReadonlySet<string> | undefined) {
  const isUsed = (binding: string) => used?.has(binding.split(' as ').at(-1)!) ?? true;
  // The comments of WebAssembly are within strings.
  const whole = transformed(text.replaceAll(/^ *;;.*\n| +;;.*/gm, ''), {});
  const kept = whole.replace(/export\{([^}]*)\};\n$/, (_, all) => `export{${all.split(',').filter(isUsed)}};`);
  const imports: { path: string; names: string[] }[] = [];
  const body = transformed(kept, { treeShaking: true }).replaceAll(importOf, (_, names, path) => {
    imports.push({ path: `${path}.ts`, names: names.split(',') });
    return '';
  });
  return { code: imports.flatMap(({ names }) => names).toSorted() + body, imports };
}

/** The hash of the roots, and of what they use from this package. */
function hashOf(read: (path: string) => string): string {
  const used = new Map<string, Set<string> | undefined>(roots.map((path) => [path, undefined]));
  const code = new Map<string, string>();
  const pending = new Set(roots);
  for (const path of pending) {
    pending.delete(path);
    const compiled = compile(read(path), used.get(path));
    code.set(path, compiled.code);
    for (const { path: relative, names } of compiled.imports) {
      const file = posix.join(posix.dirname(path), relative);
      if (roots.includes(file) || file.endsWith(leftOut)) continue;
      const known = used.get(file) ?? new Set();
      const all = new Set([...known, ...names.map((name) => name.split(' as ')[0]!)]);
      used.set(file, all);
      if (all.size > known.size) pending.add(file);
    }
  }
  for (const [path, text] of code)
    expect(text, `${path} has an import that is not followed`).not.toMatch(/(?:from|import\(?)"\./);
  return createHash('sha256')
    .update([...code.values()].toSorted().join(''))
    .digest('hex')
    .slice(0, 16);
}

const hash = hashOf(readSource);

test('the edition of segments changes with the code that fills them', () => {
  const path = 'node/segments/segment-edition.ts';
  const current = readSource(path).replace(/sourceHash = '\w*'/, `sourceHash = '${hash}'`);
  if (process.env['UPDATE']) writeFileSync(join(source, path), current);

  expect(readSource(path), 'run `UPDATE=1 npx vitest run segment-edition`').toBe(current);
});

/** The hash of two small files that stand for the sources. */
function hashWith(table: string, stem: string): string {
  return hashOf((path) => (path === roots[0] ? table : path.endsWith('stem.ts') ? stem : ''));
}

const table = "import { stem } from './stem.js'; export const kernel = `get 0\n`; export const term = stem('cats');";
const stem =
  "const ending = 's'; export const stem = (word) => word.replace(ending, ''); export const other = () => 1;";

test.each([
  ['a comment', table, `/** Stems. */\n${stem} // The end.`],
  ['a comment in WebAssembly', table.replace('get 0', 'get 0 ;; the first'), stem],
  ['a type and the formatting', table, stem.replace('(word)', '(\n  word: string,\n): string')],
  ['a moved file', table.replace('./', './text/'), stem],
  ['a function that no segment needs', table, stem.replace('=> 1', '=> 2')],
])('%s keeps the edition', (_what, ...files) => {
  expect(hashWith(...files)).toBe(hashWith(table, stem));
});

test.each([
  ['the table', table.replace('get 0', 'get 1'), stem],
  ['a function that it uses', table, stem.replace('replace', 'replaceAll')],
  ['a value that this one uses', table, stem.replace("'s'", "'es'")],
])('a change of %s changes the edition', (_what, ...files) => {
  expect(hashWith(...files)).not.toBe(hashWith(table, stem));
});
