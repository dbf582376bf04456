import { expect, test } from 'vitest';
import { incompatibleRelease } from './incompatible-release.js';
import { libraryVersion } from './member-metadata.js';

test.each([
  ['0.1.0', undefined, '0.1.0'],
  ['0.5.3', 5, '0.5.3'],
  ['1', undefined, '0.1.0'],
  ['1', 2, '0.2.0'],
  ['2', 3, '0.3.0'],
  ['3', 4, '0.4.0'],
])('a node with the version %s and the format %s is refused as %s', (version, format, release) => {
  expect(incompatibleRelease(version, format)).toBe(release);
});

test.each(['0.6.0', '0.7.0', '0.8.0', '0.10.0', '0.50.0', '1.0.0', '3', '3+clients', libraryVersion])(
  'the version %s is no reason for a refusal',
  (version) => expect(incompatibleRelease(version, 5)).toBeUndefined(),
);
