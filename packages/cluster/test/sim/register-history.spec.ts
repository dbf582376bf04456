import { expect, test } from 'vitest';
import { mapOf, placed } from '../maps.js';
import { RegisterHistory } from './register-history.js';

const value = mapOf(['a'], [placed('a', [])]);
const read = (version) => ({ kind: 'completed', state: { version, value } });
const refused = (version) => ({ kind: 'refused', refusal: { kind: 'version-mismatch', current: { version, value } } });

test.each([
  ['a refusal with the later version that its node had learned', 4, refused(5), 5, false],
  ['a refusal with an old version that its node had not learned', 4, refused(5), 4, true],
  ['a refusal with the version that the change was based on', 5, refused(5), 5, true],
  ['a read of an old version that its node had learned', undefined, read(5), 5, true],
])('after version 6, %s', (_, expected, outcome, learned, isViolation) => {
  const history = new RegisterHistory();
  for (let version = 1; version < 6; version++) history.begin(version, value)(read(version + 1));
  history.begin(expected, expected && value)(outcome, new Set([learned]));
  expect(history.violation() !== undefined).toBe(isViolation);
});

test('a version may come from the earliest of equal changes without an outcome, but not from none', () => {
  const history = new RegisterHistory();
  history.begin(1, value);
  history.begin(undefined, undefined)(read(2));
  history.begin(1, value)(refused(2));
  expect(history.violation()).toBeUndefined();
  history.begin(undefined, undefined)(read(3));
  expect(history.violation()).toContain('no operation wrote');
});
