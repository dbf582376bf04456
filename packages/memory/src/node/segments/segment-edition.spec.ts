import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { expect, test } from 'vitest';

/** Editions that a release gave another name, by the hash of their code. Its segments stay valid while the code does. */
const releasedNames: Record<string, string> = { c0bf897af6396b0c: '5f75b77e6d5f7af8' };

/** What a file does, without its types, comments, formatting and import paths, and the files that it imports. */
function compile(source: string): { code: string; imports: string[] } {
  const { code } = transformSync(source, { loader: 'ts', minifyWhitespace: true, legalComments: 'none' });
  const imports: string[] = [];
  const bindings: string[] = [];
  const body = code.replaceAll(/((?:import|export)\{[^}]*\})from"(\.[^"]+)\.js";/g, (_, names, path) => {
    bindings.push(names);
    imports.push(`${path}.ts`);
    return '';
  });
  return { code: bindings.toSorted().join('') + body, imports };
}

/** The code of the files and of all that they import from this package. */
function codeOf(paths: readonly string[], found = new Map<string, string>()): Map<string, string> {
  for (const path of paths) {
    if (found.has(path)) continue;
    const { code, imports } = compile(readFileSync(path, 'utf8').replaceAll('\r\n', '\n'));
    found.set(path, code);
    codeOf(
      imports.map((name) => join(dirname(path), name)),
      found,
    );
  }
  return found;
}

test('the edition of segments changes with the code that fills them', () => {
  const here = (name: string) => join(import.meta.dirname, name);
  const code = codeOf(['../../core/memory-table.ts', '../expiry-times.ts', 'segment-codec.ts'].map(here));
  const hash = createHash('sha256')
    .update([...code.values()].toSorted().join(''))
    .digest('hex')
    .slice(0, 16);
  const path = here('segment-edition.ts');
  const edition = releasedNames[hash] ?? hash;
  const current = readFileSync(path, 'utf8').replace(/sourceHash = '\w*'/, `sourceHash = '${edition}'`);
  if (process.env['UPDATE']) writeFileSync(path, current);

  expect([...code.keys()]).toContain(here('../../core/text/stem.ts'));
  expect(readFileSync(path, 'utf8'), 'run `UPDATE=1 npx vitest run segment-edition`').toBe(current);
});

test('comments, types, formatting and moved files keep the edition, and a changed value does not', () => {
  const { code } = compile("import { a } from './a.js'; import { b } from './b.js'; export const c = [a, b, 1];");
  const tidied = `
    import { b } from '../b.js';
    import { a, type A } from './text/a.js';
    /** Three values. */
    export const c: A[] = [
      a, // the first
      b,
      1,
    ];`;

  expect(compile(tidied).code).toBe(code);
  expect(compile(tidied.replace('1', '2')).code).not.toBe(code);
});
