import { plusMs } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { cardOf, mapOf, placed, rosterNode } from '../../../test/maps.js';
import { NodeDirectory } from '../node-directory.js';
import { assertLeaveStep } from './invariants.js';
import { markOf, withMark } from './leave-marks.js';
import { Leaves } from './leaves.js';

/**
 * Runs node `a` for 40 s among nodes that do nothing. The first three have the votes and the replicas. Returns each change that
 * `a` makes, and its outcome, with the second in which it came.
 */
function story({ nodes = 'abc', marks = {}, down = '', silent = '', events = {}, plan, ...more }) {
  const names = [...nodes];
  const neighbours = new NodeDirectory(cardOf('a'), () => false, 0);
  const leaves = new Leaves(more.absentNodes ?? 'forget', more.hasNewDisk ?? true, {
    id: 'a',
    neighbours,
    hasLost: (id) => down.includes(id),
    hasTimedOut: () => false,
    ping: () => undefined,
    canStore: () => true,
    holdsLease: () => true,
    hasDiskTrouble: () => false,
    areVotersSettled: () => true,
    isChangingMap: () => false,
    hasUnsent: () => false,
    isInCharge: () => true,
    ...more.ports,
  });
  let [map, now, ms] = [undefined, 0, 0];
  const learn = (content) => {
    const before = map;
    map = { ...map, ...content };
    const others = map.roster.filter(({ id }) => id !== 'a');
    const seen = others.map(({ id }) => ({
      id,
      alive: !down.includes(id),
      card: cardOf(id),
      generation: 1,
      ...more.seen,
    }));
    neighbours.updateMembers(seen, now);
    neighbours.updateMap(map);
    leaves.mapChanged(map, before, now);
  };
  const [primary, ...followers] = names.slice(0, 3).reverse();
  const first = mapOf(names, [placed(primary, followers)], {
    copiesReached: 3,
    format: { number: 5, release: '0.5.0' },
    ...more.map,
  });
  const marked = Object.entries(marks).reduce((each, [id, mark]) => withMark(each, [id], mark), first);
  if (!more.lacksMap) learn({ ...first, ...marked });
  if (plan) leaves.plan({ forgets: true, timeoutMs: 300_000, ...plan }, now);
  const lines = [];
  const note = (text) => lines.push(`${Math.floor(ms / 1_000)} ${text}`);
  for (; ms <= 40_000 && !leaves.outcome; now = plusMs(0, (ms += 100))) {
    if (events[ms]) learn(events[ms](map));
    for (const { id } of map?.roster ?? []) if (!(down + silent).includes(id)) leaves.heardFrom(id, now);
    neighbours.watch(now);
    leaves.watch(map, now);
    if (leaves.outcome) note(leaves.outcome.kind);
    const next = map && leaves.next(map, now);
    if (!next) continue;
    for (const node of map.roster) {
      const after = next.roster.find(({ id }) => id === node.id);
      if (!after || markOf(after) !== markOf(node))
        note(`${node.id} ${after ? (markOf(after) ?? 'stays') : 'dropped'}`);
    }
    learn(next);
  }
  return lines.join(', ');
}

const joins = ({ roster }) => ({ roster: [...roster, rosterNode('z')] });
const marks = (id, mark) => (map) => withMark(map, [id], mark);
const areNew = (ids) => (map) => ({
  roster: map.roster.map((node) => (ids.includes(node.id) ? { ...node, probation: 'newcomer' } : node)),
});
const bIsAway = { marks: { b: 'away' }, down: 'b' };

describe('a plain leave', () => {
  test.each([
    ['goes at once if every majority holds', {}, '0 a away, 0 free'],
    ['of the only node changes nothing', { nodes: 'a' }, '0 free'],
    ['does not count on a silent node', { silent: 'b' }, '0 a waiting, 1 a handing-over'],
    ['waits for a change of the voters', { ports: { areVotersSettled: () => false } }, '0 a waiting, 1 a handing-over'],
    ['shrinks the cluster if a majority needs it', bIsAway, '0 a waiting, 1 a handing-over, 1 b replaced'],
    ['waits longer where disks last', { ...bIsAway, hasNewDisk: false }, '0 a waiting, 5 a handing-over, 5 b replaced'],
    ['hands over to a successor', { events: { 0: joins } }, '0 a handing-over'],
    ['joins a hand-over', { marks: { b: 'retiring' } }, '0 a handing-over'],
    ['frees all if all leave', { marks: { b: 'waiting', c: 'waiting' } }, '0 a away, 0 b away, 0 c away, 0 free'],
    [
      'stays as the last heir of retiring nodes',
      { marks: { a: 'waiting', b: 'retiring', c: 'retiring' } },
      '0 a stays',
    ],
    ['ends soon without a majority', { down: 'bc' }, '0 a waiting, 1 a handing-over, 3 unaided'],
    [
      'shrinks nothing beside an earlier release',
      { ...bIsAway, seen: { lacksLeaveMarks: true } },
      '0 a waiting, 3 unaided',
    ],
    ['needs no map', { lacksMap: true, hasNewDisk: false }, '0 free'],
  ])('%s', (_title, given, expected) => expect(story({ plan: { permanent: false }, ...given })).toBe(expected));
});

describe('a permanent leave', () => {
  test.each([
    ['waits while the node holds anything', {}, '0 a retiring'],
    ['ends once it holds nothing', { nodes: 'bcda' }, '0 a retiring, 0 free'],
    ['waits for unsent writes', { nodes: 'bcda', ports: { hasUnsent: () => true } }, '0 a retiring'],
    [
      'records a disk with memories',
      { nodes: 'bcda', plan: { permanent: true, forgets: false } },
      '0 a retiring, 0 a dropped, 0 free',
    ],
    [
      'warns if a failed newcomer does not return',
      { nodes: 'ab', down: 'b', map: { voters: [cardOf('a')] }, events: { 0: areNew('b') } },
      '0 a retiring, 17 a away, 17 unaided',
    ],
    ['warns if no node stays', { nodes: 'a' }, '0 unaided'],
    ['gives up without a majority', { down: 'bc' }, '0 a retiring, 20 gave-up'],
    ['gives up while moves are paused', { map: { movesPaused: true } }, '0 a retiring, 20 gave-up'],
    ['gives up at its timeout', { plan: { permanent: true, timeoutMs: 2_000 } }, '0 a retiring, 2 gave-up'],
    ['just after a restart waits for the map', { lacksMap: true, hasNewDisk: false }, '20 gave-up'],
    ['of a new disk needs no map', { lacksMap: true }, '0 free'],
  ])('%s', (_title, given, expected) => expect(story({ plan: { permanent: true }, ...given })).toBe(expected));
});

describe('a node that returns', () => {
  const ofFive = { ...bIsAway, nodes: 'abcde' };
  test.each([
    ['goes at once if every majority holds', {}, '0 a away, 0 free'],
    ['takes no newcomer for its successor', { events: { 0: joins } }, '0 a away, 0 free'],
    ['keeps its copy if too few stay', bIsAway, '0 a waiting, 8 unaided'],
    ['does so beside a silent node', { silent: 'b' }, '0 a waiting, 8 unaided'],
    ['does so by its timeout', { ...bIsAway, plan: { returns: true, timeoutMs: 2_000 } }, '0 a waiting, 2 unaided'],
    ['has nobody to wait for among two', { nodes: 'ab' }, '0 a waiting, 1 unaided'],
    [
      'takes its turn when the other is back',
      { marks: { b: 'away' }, events: { 7000: marks('b') } },
      '0 a waiting, 7 a away, 7 free',
    ],
    ['has the absent node replaced if one is to spare', { ...bIsAway, nodes: 'abcd' }, '0 a waiting, 5 b replaced'],
    ['makes way if two are', ofFive, '0 a waiting, 5 a making-way, 5 b replaced'],
    [
      'uses an earlier mark in format 4',
      { ...ofFive, map: { format: { number: 4 } } },
      '0 a waiting, 5 a handing-over, 5 b replaced',
    ],
    [
      'stops making way when its heir goes',
      { ...ofFive, events: { 6000: marks('e', 'away') } },
      '0 a waiting, 5 a making-way, 5 b replaced, 6 a waiting, 6 e replaced',
    ],
    ['does not count on newcomers', { ...ofFive, events: { 0: areNew('de') } }, '0 a waiting, 8 unaided'],
    [
      'goes at once as the guest of a single node',
      { nodes: 'ab', map: { voters: [cardOf('b')] }, events: { 0: areNew('a') } },
      '0 a away, 0 free',
    ],
  ])('%s', (_title, given, expected) => expect(story({ plan: { returns: true }, ...given })).toBe(expected));
});

describe('a node that stays', () => {
  test.each([
    ['forgets a newcomer that has gone', { nodes: 'abcd', down: 'd', events: { 0: areNew('d') } }, '5 d dropped'],
    [
      'keeps it as the heir of another',
      { nodes: 'abcd', down: 'bd', marks: { b: 'replaced' }, events: { 0: areNew('d') } },
      '',
    ],
    [
      'gives up a newcomer that had joined two',
      { down: 'b', map: { copiesReached: 2 }, events: { 0: areNew('b') } },
      '5 b replaced',
    ],
    ['awaits one that had replaced a third', { down: 'b', events: { 0: areNew('b') } }, ''],
    ['awaits an absent node', { nodes: 'abcd', down: 'b' }, ''],
    ['replaces it when another joins', { down: 'b', events: { 2000: joins } }, '2 b replaced'],
    ['does not in a server', { down: 'b', events: { 0: joins }, absentNodes: 'await' }, ''],
    ['does not without a lease', { down: 'b', events: { 0: joins }, ports: { holdsLease: () => false } }, ''],
    ['does not if too few would stay', { down: 'bz', events: { 0: joins } }, ''],
    [
      'does not once a node has returned',
      { marks: { c: 'away' }, down: 'b', events: { 0: joins, 100: marks('c') } },
      '',
    ],
    ['forgets a node that has handed over', { nodes: 'abcd', marks: { d: 'retiring' }, down: 'd' }, '0 d dropped'],
    [
      'remembers a disk with memories',
      { nodes: 'abcd', marks: { d: 'replaced' }, down: 'd', absentNodes: 'replace' },
      '',
    ],
  ])('%s', (_title, given, expected) => expect(story(given)).toBe(expected));
});

test.each([
  ['only marks nodes', (map) => ({ ...map, table: [placed('a', [])] })],
  ['stays in the roster', (map) => ({ ...map, roster: map.roster.slice(1) })],
  ['only a node itself', marks('b', 'retiring')],
  ['lowers the number of copies', marks('b', 'replaced')],
])('a wrong step fails the assertion "%s"', (message, step) => {
  const map = mapOf([...'abc'], [placed('a', [...'bc'])]);
  expect(() => assertLeaveStep(map, step(map), 'a', false)).toThrow(message);
});
