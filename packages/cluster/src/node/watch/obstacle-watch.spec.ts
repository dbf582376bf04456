import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { ObstacleWatch } from './obstacle-watch.js';

const map = mapOf([...'abcd'], [placed('a', [...'bc']), placed('b', [...'cd'])]);
const sound = {
  map,
  hasQuorum: true,
  lacksLeaseForLocks: false,
  distrustsDisk: false,
  counts: () => true,
  canCall: () => true,
};
const allBut = (ids) => (id) => !ids.includes(id);

function afterChecks(checks, given) {
  const facts = { ...sound, ...given };
  const watch = new ObstacleWatch(() => facts);
  for (let done = 0; done < checks; done++) watch.check();
  return { watch, facts };
}

test.each([
  ['nothing is wrong', {}, false],
  ['a follower is gone', { counts: allBut('c') }, false],
  ['two followers cannot be called from here', { canCall: allBut('cd') }, false],
  ['the voters have no majority', { hasQuorum: false }, true],
  ['it has no lease for its locks', { lacksLeaseForLocks: true }, true],
  ['a primary is gone', { counts: allBut('a') }, true],
  ['a primary cannot be called', { canCall: allBut('b') }, true],
  ['a partition has no majority', { counts: allBut('cd') }, true],
])('whether a node is blocked if %s', (_, given, isBlocked) => {
  expect(afterChecks(6, given).watch.isBlocked).toBe(isBlocked);
});

test('the seconds of a failover block no node', () => {
  expect(afterChecks(5, { counts: allBut('a') }).watch.isBlocked).toBe(false);
});

test.each([true, false])(
  'a node that distrusts its disk is blocked at once if it has no lease: %s',
  (lacksLeaseForLocks) => {
    expect(afterChecks(0, { distrustsDisk: true, lacksLeaseForLocks }).watch.isBlocked).toBe(lacksLeaseForLocks);
  },
);

test('a node is ready again without a further check, and the next obstacle gets the whole time', () => {
  const { watch, facts } = afterChecks(9, { hasQuorum: false });
  facts.hasQuorum = true;
  expect(watch.isBlocked).toBe(false);
  watch.check();
  facts.hasQuorum = false;
  watch.check();
  expect(watch.isBlocked).toBe(false);
});
