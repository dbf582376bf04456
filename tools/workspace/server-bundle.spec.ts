import { readFileSync } from 'node:fs';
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
