import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';

/** The texts of the files and of all code that they import from this package. */
function sources(paths: readonly string[], found = new Map<string, string>()): Map<string, string> {
  for (const path of paths) {
    if (found.has(path)) continue;
    const text = readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
    found.set(path, text);
    const imports = [...text.matchAll(/^(?:import|export) \{[^}]*\} from '(\.[^']+)\.js'/gm)];
    sources(
      imports.map(([, name]) => join(dirname(path), `${name}.ts`)),
      found,
    );
  }
  return found;
}

test('the edition of segments changes with the code that fills them', () => {
  const here = (name: string) => join(import.meta.dirname, name);
  const texts = sources(['../../core/memory-table.ts', '../expiry-times.ts', 'segment-codec.ts'].map(here));
  const hash = createHash('sha256')
    .update([...texts.values()].join(''))
    .digest('hex')
    .slice(0, 16);
  const path = here('segment-edition.ts');
  const current = readFileSync(path, 'utf8').replace(/sourceHash = '\w*'/, `sourceHash = '${hash}'`);
  if (process.env['UPDATE']) writeFileSync(path, current);

  expect([...texts.keys()]).toContain(here('../../core/stem.ts'));
  expect(readFileSync(path, 'utf8'), 'run `UPDATE=1 npx vitest run segment-edition`').toBe(current);
});
