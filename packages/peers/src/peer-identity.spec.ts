import { expect, test } from 'vitest';
import { commonProtocol } from './peer-identity.js';

test.each([
  ['the same release', { min: 3, max: 3 }, { min: 3, max: 3 }, 3],
  ['the next release, which still speaks this version', { min: 3, max: 4 }, { min: 3, max: 3 }, 3],
  ['two newer releases', { min: 3, max: 5 }, { min: 4, max: 6 }, 5],
  ['a release that is too old', { min: 1, max: 2 }, { min: 3, max: 4 }, undefined],
])('%s: the nodes speak the newest version that both know', (_, theirs, ours, spoken) => {
  expect(commonProtocol(theirs, ours)).toBe(spoken);
  expect(commonProtocol(ours, theirs)).toBe(spoken);
});
