import { expect, test } from 'vitest';
import { commonVersion, isVersionRange, versionRefusal } from './versions.js';

const range = (min, max) => ({ min, max });

test.each([
  [range(1, 2), range(1, 2), 2],
  [range(1, 2), range(2, 5), 2],
  [range(1, 9), range(3, 4), 4],
  [range(1, 2), range(3, 4), undefined],
])('the highest common version of %o and %o is %s, from either side', (one, other, version) => {
  expect([commonVersion(one, other), commonVersion(other, one)]).toEqual([version, version]);
});

test('a range has two whole numbers in order, and may have further fields', () => {
  expect([range(1, 1), { ...range(0, 7), more: true }].every(isVersionRange)).toBe(true);
  expect(
    [null, undefined, 2, [1, 2], range(2, 1), range(-1, 1), range(1, 1.5), range('1', '2')].some(isVersionRange),
  ).toBe(false);
});

test('a refusal names both ranges, and the side to upgrade', () => {
  expect(versionRefusal('@engram/swim', 'b', range(2, 3), range(1, 1), { member: 'b' })).toMatchObject({
    code: 'precondition_failed',
    message: 'b speaks version 1 of the protocol of @engram/swim, and this process speaks versions 2 to 3',
    hint: expect.stringMatching(/^Upgrade b /),
    details: { member: 'b', versions: range(2, 3), peerVersions: range(1, 1) },
  });
  expect(versionRefusal('@engram/swim', 'b', range(2, 3), range(4, 4)).hint).toMatch(/^Upgrade this process /);
});
