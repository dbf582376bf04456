import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, rosterNode } from '../../../test/maps.js';
import { withMark } from './leave-marks.js';
import { RollCall } from './roll-call.js';

/** Of these nodes, `d` has no vote, and `n` is a newcomer. */
const mapWith = (names) =>
  mapOf([...names], [], {
    roster: [...names].map((id) => rosterNode(id, id === 'n' ? { probation: 'newcomer' } : {})),
  });
const map = mapWith('abcdn');
const steps = {
  b: (call, now) => call.heardFrom('b', now),
  n: (call, now) => call.heardFrom('n', now),
  restart: (call, now) => call.restart(now),
  same: (call, now) => call.mapChanged(map, now),
  join: (call, now) => call.mapChanged(mapWith('abcdne'), now),
  drop: (call, now) => call.mapChanged(mapWith('acd'), now),
  vacate: (call, now) => call.mapChanged({ ...map, ...withMark(map, ['c'], 'retiring') }, now),
};

test.each([
  ['a', 'b 2001 join', 'hasSuccessor', 'b', true],
  ['a', 'b 2001 restart join same', 'hasSuccessor', 'b', true],
  ['a', 'b 2000 join', 'hasSuccessor', 'b', false],
  ['a', 'b 2001 same', 'hasSuccessor', 'b', false],
  ['a', 'b 2001 join b', 'hasSuccessor', 'b', false],
  ['a', 'b 2001 join drop', 'hasSuccessor', 'b', false],
  ['d', 'b 2001 join', 'hasSuccessor', 'b', false],
  ['a', 'b 2001 restart', 'wasDownAtRestart', 'b', true],
  ['a', 'b 2000 restart', 'wasDownAtRestart', 'b', false],
  ['a', 'b 2001 restart b', 'wasDownAtRestart', 'b', false],
  ['a', '2001 restart', 'wasDownAtRestart', 'b', false],
  ['a', '2001 same restart', 'wasDownAtRestart', 'n', true],
  ['a', '2000 restart', 'wasDownAtRestart', 'n', false],
  ['a', '2001 n restart', 'wasDownAtRestart', 'n', false],
  ['d', 'b 2001 restart', 'wasDownAtRestart', 'b', false],
  ['a', 'b 1500', 'hasFallenSilent', 'b', false],
  ['a', 'b restart 1501', 'hasFallenSilent', 'b', true],
  ['a', '9000 vacate', 'hasFallenSilent', 'b', false],
  ['a', 'n vacate', 'hasFallenSilent', 'n', true],
  ['a', 'vacate n vacate', 'hasFallenSilent', 'n', false],
  ['n', 'vacate', 'hasFallenSilent', 'n', false],
  ['a', 'b restart', 'heardFrom', 'b', true],
  ['a', 'b', 'heardFrom', 'b', false],
  ['a', 'n vacate', 'heardFrom', 'n', true],
  ['a', 'drop', 'heardFrom', 'b', false],
  ['a', 'restart', 'hasAnswered', 'a', true],
  ['a', 'b 1 n 100', 'silentFor', 100, ['b', 'c', 'd']],
])('on %s after "%s", %s(%s) is %j', (self, script, question, argument, expected) => {
  const call = new RollCall(self, () => {});
  let now = 1;
  for (const step of ['same', ...script.split(' ')])
    if (steps[step]) steps[step](call, now);
    else now = plusMs(now, Number(step));
  expect(call[question](argument, now)).toEqual(expected);
});

test('nodes are asked twice a second', () => {
  const asked = [];
  const call = new RollCall('a', (node) => asked.push(node));
  for (const [nodes, ms] of [
    ['', 0],
    ['bc', 1],
    ['d', 500],
    ['e', 501],
  ])
    call.call([...nodes], plusMs(0, ms));
  expect(asked).toEqual(['b', 'c', 'e']);
});
