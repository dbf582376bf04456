import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checkLmdbLayout } from './lmdb-layout.js';

test('the manifest allows one version of lmdb, whose layout is known', () => {
  const { dependencies } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'));
  expect(dependencies.lmdb).toMatch(/^[\d.]+$/);
  expect(() => checkLmdbLayout()).not.toThrow();
});

test.each([{ version: '0.9.29' }, { arch: 'arm' }, { arch: 'ppc64', byteOrder: 'BE' }])(
  'a build with %j is refused, and its store is not called damaged',
  (other) => {
    expect(() => checkLmdbLayout({ version: '0.9.90', arch: 'x64', byteOrder: 'LE', ...other })).toThrow(
      expect.objectContaining({ code: 'invalid_config' }),
    );
  },
);
