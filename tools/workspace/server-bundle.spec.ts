import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const root = join(import.meta.dirname, '../..');
const manifestOf = (folder: string) => JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));

/** tsup bundles whatever the manifest of the server does not name, and would say nothing. */
test.each(['api', 'backup', 'cli'])('the server declares the dependencies of the private package %s', (name) => {
  const { dependencies, peerDependencies, devDependencies } = manifestOf('apps/server');
  const declared = { ...peerDependencies, ...devDependencies, ...dependencies };
  expect(declared).toMatchObject(manifestOf(`packages/${name}`).dependencies);
});

test('the server is thin: its source has at most 1 200 lines', () => {
  const source = join(root, 'apps/server/src');
  const lines = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !file.endsWith('.spec.ts'))
    .flatMap((file) => readFileSync(join(source, file), 'utf8').trimEnd().split('\n'));
  expect(lines.length).toBeLessThanOrEqual(1_200);
});
