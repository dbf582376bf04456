import { expect, test } from 'vitest';
import { incompatibleRelease } from './incompatible-release.js';
import { libraryVersion } from './member-metadata.js';

test.each(['0.1.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.8.12'])('a server of %s is too old', (version) => {
  expect(incompatibleRelease(version)).toBe(version);
});

test.each(['1', '2', '3+clients', '4', '4+clients'])('a library node that publishes %s is too old', (version) => {
  expect(incompatibleRelease(version)).toBe('0.8.0 or earlier');
});

test.each(['0.9.0', '0.10.0', '0.80.0', '1.0.0', '3.0.0', '5', '5+clients', '10', '41+clients', libraryVersion])(
  'a node that publishes %s is not refused',
  (version) => expect(incompatibleRelease(version)).toBeUndefined(),
);
