import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packagesIn, projectFiles } from './checkout.mjs';

const root = join(import.meta.dirname, '../..');
const manifestOf = (folder: string) => JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));

test('the add-ons outside the bundle have the versions that the bundled libraries ask for', () => {
  const asked = packagesIn(join(root, 'packages')).flatMap((name) =>
    Object.entries(manifestOf(`packages/${name}`).dependencies ?? {}),
  );
  const { dependencies } = manifestOf('apps/server');
  for (const [name, range] of Object.entries(dependencies))
    expect(new Set(asked.filter(([each]) => each === name).map(([, wanted]) => wanted)), name).toEqual(
      new Set([range]),
    );
});

test('the server is thin: its source has at most 1 200 lines', () => {
  const lines = projectFiles()
    .filter((file) => /^apps\/server\/src\/.*\.ts$/.test(file) && !file.endsWith('.spec.ts'))
    .flatMap((file) => readFileSync(join(root, file), 'utf8').trimEnd().split('\n'));
  expect(lines.length).toBeLessThanOrEqual(1_200);
});
