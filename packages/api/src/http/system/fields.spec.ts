import { expect, test } from 'vitest';
import { reasonsFor } from './fields.js';

const reasonWith = (names) => `4 memories are damaged on the disk of this node: ${names}; each is repaired`;

test.each([
  ['no key', undefined, 'ann/tea, bob/rent, ann/door, …'],
  ['a key for all spaces', { may: () => true, sees: () => true }, 'ann/tea, bob/rent, ann/door, …'],
  ['a key for one space', { may: () => true, sees: (space) => space === 'bob' }, '…, bob/rent'],
  ['a key that only monitors', { may: () => false, sees: () => true }, '…'],
])('health names to %s the damaged memories that it may see', (_, asker, names) => {
  const reasons = ['the disk is full', reasonWith('ann/tea, bob/rent, ann/door, …')];
  expect(reasonsFor({ reasons }, asker)).toEqual(['the disk is full', reasonWith(names)]);
});
