import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { cardOf, mapOf, placed } from '../../test/maps.js';
import { ControllerDuties } from './controller-duties.js';
import { Failovers } from './failovers.js';
import { withMark } from './leaving/leave-marks.js';
import { NodeDirectory } from './node-directory.js';

test.each([
  ['', true],
  ['b', true],
  ['d', false],
])('whether a hand-over gives d a vote while "%s" is silent: %s', (silent, getsVote) => {
  const before = mapOf([...'abcd'], [placed('a', ['b', 'c'])]);
  const [map, proposed] = [{ ...before, ...withMark(before, ['c'], 'handing-over') }, []];
  for (const { id } of map.roster) {
    const ports = {
      id,
      neighbours: { isCountedOn: () => true },
      signs: { isCutOff: () => false, isCutOffFor: () => false, declines: () => false },
      room: { cannotWrite: () => false, cannotWriteFor: () => false },
      writer: { change: (_content, voters) => proposed.push(...voters) },
      isSilent: (node) => node === silent,
    };
    new ControllerDuties({}, ports).addFirstVoters(map, 0);
  }
  expect(proposed.some(({ id }) => id === 'd')).toBe(getsVote);
});

/** The duties of one node among members that have all appeared at time 0. `a` is the controller. */
function dutiesOf(id, map, seen = {}, failovers = { startFor() {}, spareAllBut() {} }) {
  const [neighbours, done] = [new NodeDirectory(cardOf(id), () => false, 0), []];
  neighbours.updateMembers(
    map.roster.filter((each) => each.id !== id).map((each) => ({ id: each.id, alive: true, ...seen[each.id] })),
    0,
  );
  neighbours.updateMap(map);
  const duties = new ControllerDuties(
    { stabilizationMs: 10_000, lostMs: 60_000, founding: { strategy: 'zone_aware' } },
    {
      id,
      neighbours,
      signs: {
        areNone: true,
        has: () => false,
        isCutOff: () => false,
        isCutOffFor: () => false,
        declines: () => false,
      },
      room: { cannotWrite: () => false, cannotWriteFor: () => false },
      targets: { standingOf() {}, endBackOffs: () => done.push('end back-offs') },
      outbox: { send: (to, { kind }) => done.push(`${kind} to ${to}`) },
      ticks: { dueAt: () => done.push('tick') },
      failovers,
      batches: { next: () => seen.batch },
      writer: { change: (content, voters) => done.push(voters?.map((each) => each.id).join('') ?? content) },
      mayHaveSlowDisk: (node) => neighbours.hasSlowDisk(node),
      handOver: (_map, _partition, from, to) => done.push(`${from} hands over to ${to}`),
    },
  );
  return { duties, done, doneBy: (ms) => (duties.perform(map, plusMs(0, ms)), done.splice(0)) };
}

const ledBy = (primaries) =>
  mapOf(
    [...'abc'],
    [...primaries].map((id) => placed(id, [...'abc'.replace(id, '')])),
    { copiesReached: 3 },
  );

test('primaries move for balance once membership is stable, each second those of one node', () => {
  const { doneBy } = dutiesOf('a', ledBy('aaabbb'));
  const one = [expect.stringMatching(/^[ab] hands over to c$/)];
  expect([9_000, 10_000, 10_999, 11_000].map(doneBy)).toEqual([[], one, [], one]);
});

test.each([
  [64, 16],
  [256, 64],
  [1_024, 192],
])('one plan for %i partitions hands over %i of them', (partitions, handOvers) => {
  const { doneBy } = dutiesOf('a', ledBy('a'.repeat(partitions)));
  expect(doneBy(10_000)).toHaveLength(handOvers);
});

test.each(['a', 'b'])('voter %s gives up the failover of a node that shows no sign of failure any more', (id) => {
  const [map, failovers] = [ledBy('abc'), new Failovers({ inquire() {}, notice() {} })];
  failovers.startFor(['c'], map, 0);
  expect(failovers.nextWake).toBeDefined();
  dutiesOf(id, map, {}, failovers).doneBy(100);
  expect(failovers.nextWake).toBeUndefined();
});

test("a primary's step and the move that follows it open one epoch", () => {
  const before = mapOf([...'abcd'], [placed('a', ['b', 'd', 'c']), placed('a', ['b', 'd'])], { copiesReached: 3 });
  const map = { ...before, ...withMark(before, ['d'], 'retiring') };
  const batch = { ...map, table: [placed('a', ['b', 'd'], { epoch: 2 }), map.table[1]] };
  const { duties, done } = dutiesOf('a', map, { batch });
  duties.proposeBatch(map, 0);
  expect(done[0].table).toMatchObject(Array(2).fill({ epoch: 2, moving: { from: 'd', to: 'c' } }));
});

test('no primary moves to a slow disk', () => {
  expect(dutiesOf('a', ledBy('aab'), { c: { hasSlowDisk: true } }).doneBy(10_000)).toEqual([]);
});

test.each([
  ['a', ['end back-offs', 'tick', 'a hands over to c']],
  ['b', ['plan-moves to a']],
])('an operator who asks %s for moves has the controller plan at once', (id, expected) => {
  const { duties, doneBy } = dutiesOf(id, ledBy('aab'));
  expect(doneBy(1_000)).toEqual([]);
  duties.askForPlan(ledBy('aab'), plusMs(0, 1_000));
  expect(doneBy(1_000)).toEqual(expected);
});

test('that request ends the probation of the nodes that run', () => {
  const map = ledBy('abc');
  map.roster.push(...[...'de'].map((id) => ({ ...cardOf(id), state: 'active', probation: 'newcomer' })));
  const { duties, doneBy } = dutiesOf('a', map, { e: { alive: false } });
  duties.planNow(0);
  expect(
    doneBy(0)
      .at(-1)
      .roster.filter(({ probation }) => probation === 'newcomer'),
  ).toMatchObject([{ id: 'e' }]);
});
