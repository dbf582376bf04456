import { plusMs } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { cardOf, mapOf, placed, rosterNode } from '../../../test/maps.js';
import { NodeDirectory } from '../node-directory.js';
import { assertLeaveStep } from './invariants.js';
import { markOf, withMark, withReturnOf } from './leave-marks.js';
import { Leaves } from './leaves.js';
import { withProven } from './newcomers.js';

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
  let [map, now, ms, changedAtMs] = [undefined, 0, 0, 0];
  const learn = (content) => {
    const before = map;
    changedAtMs = ms;
    map = { ...map, ...content };
    const others = map.roster.filter(({ id }) => id !== 'a');
    const seen = others.map(({ id }) => ({
      id,
      alive: !down.includes(id),
      card: cardOf(id),
      generation: 1,
      hasLeft: more.left?.includes(id),
      ...more.seen,
    }));
    neighbours.updateMembers([...seen, ...((leaves.isPlanned && more.lateStrangers) || more.strangers || [])], now);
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
  const lines = [];
  const note = (text) => lines.push(`${Math.floor(ms / 1_000)} ${text}`);
  for (; ms <= 40_000 && !leaves.outcome; now = plusMs(0, (ms += 100))) {
    if (plan && ms === (more.planAtMs ?? 0)) leaves.plan({ forgets: true, timeoutMs: 300_000, ...plan }, now);
    if (ms > 0 && ms < more.stallsUntilMs) continue;
    // Long waits last whole seconds, so only ticks around those matter once nothing changes.
    const isIdle = ms > Math.max(3_000, changedAtMs + 300) && ms !== more.askAtMs && !events[ms] && !more.crashes?.[ms];
    if (isIdle && ms % 1_000 > 100 && !more.hasEveryTick) continue;
    if (more.crashes?.[ms]) {
      down += more.crashes[ms];
      learn({});
    }
    if (events[ms]) learn(events[ms](map));
    for (const { id } of map?.roster ?? []) if (!(down + silent).includes(id)) leaves.heardFrom(id, now);
    neighbours.watch(now);
    leaves.watch(map, now);
    if (more.ask && (leaves.outcome || ms === (more.askAtMs ?? 0))) return more.ask(leaves, map, now);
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
    ['waits for a change of the voters', { ports: { areVotersSettled: () => false } }, '0 a waiting, 8 unaided'],
    ['joins no hand-over that would shrink the cluster', { marks: { b: 'retiring' } }, '0 a away, 0 free'],
    ['nor that of a node of 0.8.0', { marks: { b: 'handing-over' } }, '0 a away, 0 free'],
    ['frees all if all leave', { marks: { b: 'waiting', c: 'waiting' } }, '0 a away, 0 b away, 0 c away, 0 free'],
    [
      'stays as the last heir of retiring nodes',
      { marks: { a: 'waiting', b: 'retiring', c: 'retiring' } },
      '0 a stays',
    ],
    ['ends soon without a majority', { down: 'bc' }, '0 a waiting, 3 unaided'],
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
    [
      'stops with the others, without waiting on for a crashed node that has a successor',
      {
        crashes: { 100: 'b' },
        events: { 3_000: joins, 4_000: (map) => withMark(map, ['c', 'z'], 'retiring') },
        planAtMs: 4_000,
      },
      '3 b replaced, 4 a retiring, 9 a away, 9 c away, 9 z away, 9 unaided',
    ],
    [
      'frees those that wait, if only its lease shows that a cut has healed',
      { marks: { b: 'retiring', c: 'retiring' }, ports: { hasLost: () => true } },
      '0 a away, 0 b away, 0 c away, 0 unaided',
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
    ['takes no newcomer for its successor', { events: { 0: joins } }, '0 a away, 0 free'],
    ['keeps its copy if too few stay', bIsAway, '0 a waiting, 8 unaided'],
    ['does so beside a silent node', { silent: 'b' }, '0 a waiting, 8 unaided'],
    ['does so by its timeout', { ...bIsAway, plan: { permanent: false, timeoutMs: 2_000 } }, '0 a waiting, 2 unaided'],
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
    [
      'goes at once as the guest of a single node',
      { nodes: 'ab', map: { voters: [cardOf('b')] }, events: { 0: areNew('a') } },
      '0 a away, 0 free',
    ],
  ])('%s', (_title, given, expected) => expect(story({ plan: { permanent: false }, ...given })).toBe(expected));
});

describe('a plain leave that would end the majority', () => {
  const besideNewcomers = (ids, given) => ({ ...given, events: { 0: areNew(ids), ...given.events } });
  const lastOfThree = { marks: { b: 'away', c: 'waiting' }, down: 'b' };
  const joined = (ids) => (map) => {
    const added = [...ids].map((id) => rosterNode(id, { probation: 'newcomer' }));
    return { roster: [...map.roster, ...added] };
  };
  const alone = { nodes: 'a', map: { copiesReached: 1 } };
  const replicatedTo = (id) => (map) => ({ ...joined(id)(map), table: [placed('a', [id])] });
  const ofTwo = {
    nodes: 'ab',
    down: 'b',
    map: { copiesReached: 2 },
    events: {
      0: (map) => ({ ...joined('xy')(map), voters: [...'abx'].map(cardOf), table: [placed('a', [...'bx'])] }),
      100: (map) => withReturnOf(withMark(map, ['b'], 'away'), 'b'),
    },
    planAtMs: 100,
    ports: { holdsLease: (now) => now > plusMs(0, 100) },
  };
  test.each([
    [
      'hands over to three newcomers, after the time of a short script',
      besideNewcomers('xyz', { ...lastOfThree, nodes: 'abcxyz' }),
      '0 a waiting, 5 a making-way, 5 b replaced',
    ],
    [
      'does so earlier under a short timeout',
      besideNewcomers('xyz', { ...lastOfThree, nodes: 'abcxyz', plan: { permanent: false, timeoutMs: 4_000 } }),
      '0 a waiting, 2 a making-way, 2 b replaced, 4 gave-up',
    ],
    ['does not to two', besideNewcomers('xy', { ...lastOfThree, nodes: 'abcxy' }), '0 a waiting, 8 unaided'],
    [
      'nor if one of three is silent',
      besideNewcomers('xyz', { ...lastOfThree, nodes: 'abcxyz', silent: 'z' }),
      '0 a waiting, 8 unaided',
    ],
    [
      'nor if one has exited meanwhile',
      besideNewcomers('xyz', { ...lastOfThree, nodes: 'abcxyz', crashes: { 4000: 'z' } }),
      '0 a waiting, 8 unaided',
    ],
    [
      'stops making way when one exits',
      besideNewcomers('xyz', { ...lastOfThree, nodes: 'abcxyz', crashes: { 6000: 'z' } }),
      '0 a waiting, 5 a making-way, 5 b replaced, 6 a waiting, 8 unaided',
    ],
    ['lets two newcomers succeed two nodes', ofTwo, '0 a waiting, 5 b replaced'],
    [
      'passes the only copy to one newcomer',
      { ...alone, events: { 0: replicatedTo('x') } },
      '0 a waiting, 5 a making-way',
    ],
    [
      'goes on if that ends its probation meanwhile',
      { ...alone, events: { 0: replicatedTo('x'), 2000: (map) => withProven(map, () => true) } },
      '0 a waiting, 5 a making-way',
    ],
    [
      'keeps it if the newcomer has exited',
      { ...alone, events: { 0: replicatedTo('x') }, crashes: { 3000: 'x' } },
      '0 a waiting, 3 unaided',
    ],
  ])('%s', (_title, given, expected) => expect(story({ plan: { permanent: false }, ...given })).toBe(expected));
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

const [plain, permanent] = [{ permanent: false }, { permanent: true }];
const [yes, no] = [() => true, () => false];
const leading = { nodes: 'bca' };
const onlyVoter = { nodes: 'ab', map: { voters: [cardOf('a')] } };
const emptied = () => ({ table: [placed('b', ['c', 'd'])], voters: [...'bcd'].map((id) => cardOf(id)) });
const besideHandOver = {
  nodes: 'abcdef',
  marks: { f: 'retiring' },
  map: { table: [placed('c', [...'ba']), placed('d', [...'ef'])] },
};
const paused = { map: { movesPaused: true } };
const ending = (given) =>
  story({
    askAtMs: 40_000,
    ask: ({ outcome }, _map, now) => (outcome ? `${now / 1e6} ${Object.values(outcome).join(': ')}` : 'open'),
    ...given,
  });

describe('when and why a leave ends', () => {
  test.each([
    ['a primary drains for ten seconds', plain, leading, '10.1 free'],
    ['or until it leads nothing', plain, { ...leading, events: { 2000: emptied } }, '2 free'],
    ['but not with a failed disk', plain, { ...leading, ports: { hasDiskTrouble: yes } }, '0.1 free'],
    ['nor to full followers', plain, { ...leading, ports: { canStore: no } }, '0.1 free'],
    ['one follower with room is enough', plain, { ...leading, ports: { canStore: (id) => id === 'b' } }, '10.1 free'],
    [
      'the loss of the majority ends a drain',
      plain,
      { nodes: 'bcad', map: { voters: [cardOf('d')] }, crashes: { 2000: 'd' } },
      '2 free',
    ],
    ['a node outside the roster goes', permanent, { nodes: 'bcd' }, '0 free'],
    ['after its registration has had a turn', plain, { nodes: 'bcd', ports: { isChangingMap: yes } }, '0.1 free'],
    ['the mark of an earlier process frees nobody', permanent, { marks: { a: 'away' } }, 'open'],
    [
      'one that another node sets does',
      permanent,
      { events: { 2000: marks('a', 'away') }, map: { table: [] } },
      '2 unaided: no node stays',
    ],
    ['a node that is replaced after its turn goes', plain, { events: { 100: marks('a', 'replaced') } }, '0.1 free'],
    [
      'making way ends with the last replica',
      plain,
      { ...bIsAway, nodes: 'abcde', events: { 6000: emptied } },
      '6 free',
    ],
    ['also for a disk with memories', { forgets: false }, { ...besideHandOver, events: { 2000: emptied } }, '2 free'],
    ['but not before the voters have settled', permanent, { nodes: 'bcda', ports: { areVotersSettled: no } }, 'open'],
    ['a slow hand-over ends well if the node can be spared', { timeoutMs: 2_000 }, besideHandOver, '2 free'],
    [
      'not if another leaves too',
      { timeoutMs: 2_000 },
      { nodes: 'abcde', marks: { b: 'retiring' } },
      '2 gave-up: it took more',
    ],
    ['nor does a wait', { timeoutMs: 500 }, { nodes: 'abcd', silent: 'b' }, '0.5 gave-up: it took more'],
    [
      'a change of the map shows that the voters respond',
      permanent,
      { ports: { holdsLease: no }, events: { 15_000: ({ version }) => ({ version: version + 1 }) } },
      '35 gave-up',
    ],
    ['no lease', permanent, { ports: { holdsLease: no } }, '20 gave-up: the voters do not respond'],
    [
      'no lease in a plain leave',
      plain,
      { ...bIsAway, nodes: 'abcde', ports: { holdsLease: no } },
      '20 gave-up: the voters do not respond',
    ],
    [
      'no lease for a full disk',
      permanent,
      { ports: { holdsLease: no, hasDiskTrouble: yes } },
      '20 gave-up: a disk is full',
    ],
    ['a full disk alone is no obstacle', permanent, { ports: { hasDiskTrouble: yes } }, 'open'],
    ['no room', permanent, { ports: { canStore: no } }, '20 gave-up: no node that stays'],
    [
      'no replicas',
      permanent,
      { nodes: 'bcdaxy', down: 'xy', map: { table: [placed('a', ['x', 'y'])] } },
      '20 gave-up: most replicas of 1',
    ],
    [
      'a vote that can move is progress',
      permanent,
      { nodes: 'abcxy', down: 'xy', map: { table: [placed('a', ['x', 'y'])] } },
      'open',
    ],
    [
      'an obstacle counts from its start',
      permanent,
      { hasEveryTick: true, crashes: { 5000: 'bc' } },
      '24.9 gave-up: most voters',
    ],
    [
      'a stalled node is awaited',
      plain,
      { nodes: 'abcdef', down: 'bc', ports: { hasTimedOut: yes } },
      '20 gave-up: most voters',
    ],
    ['voters that have left are not', permanent, { nodes: 'abcd', down: 'bc', left: 'bc' }, '3 unaided: most voters'],
    [
      'nor those that are away',
      permanent,
      { nodes: 'abcd', down: 'bcd', marks: { b: 'away', c: 'away' } },
      '3 unaided: most voters',
    ],
    [
      'nor half of them',
      permanent,
      { down: 'b', left: 'b', map: { voters: [cardOf('a'), cardOf('b')] } },
      '3 unaided: most voters',
    ],
    [
      'voters that only wait have not left',
      permanent,
      { ...paused, marks: { b: 'waiting', c: 'waiting' }, nodes: 'abcd' },
      '20 gave-up: moves are paused',
    ],
    [
      'a node that all have left behind',
      permanent,
      { ...onlyVoter, down: 'b', left: 'b', ports: { holdsLease: no } },
      '3 unaided: no node that stays',
    ],
    [
      'it waits while it has a lease',
      permanent,
      { ...onlyVoter, down: 'b', left: 'b' },
      '20 gave-up: no node that stays',
    ],
    [
      'or if one has only crashed',
      permanent,
      { down: 'bc', left: 'b', ports: { holdsLease: no } },
      '20 gave-up: most voters',
    ],
    [
      'a crash during a scale-in is awaited',
      plain,
      { nodes: 'abcdef', down: 'bc', marks: { b: 'away' }, ports: { holdsLease: no } },
      '20 unaided: most voters',
    ],
    ['without an heir, an earlier crash is not', plain, { down: 'bc', marks: { b: 'away' } }, '3 unaided: most voters'],
    ['but one since the leave began is', plain, { ...bIsAway, crashes: { 100: 'c' } }, '8 unaided: too few'],
    ['a crash outside a scale-in is not', plain, { nodes: 'abcd', down: 'bc' }, '3 unaided: most voters'],
    ['the last node needs no majority', plain, { down: 'bc', left: 'bc' }, '0 free'],
    [
      'it waits for a member that is about to register',
      permanent,
      {
        nodes: 'a',
        strangers: [{ id: 'z', alive: true, generation: 1 }],
        lateStrangers: [{ id: 'z', alive: true, generation: 2 }],
        events: { 0: () => ({}) },
      },
      '20 gave-up',
    ],
    [
      'only briefly if that ran before',
      permanent,
      { nodes: 'a', strangers: [{ id: 'z', alive: true, generation: 1 }] },
      '5 unaided',
    ],
    [
      'a stall of its own gives no node up',
      permanent,
      { ...onlyVoter, down: 'b', events: { 0: areNew('b') }, stallsUntilMs: 25_000 },
      '28 ',
    ],
    [
      'and briefly for a holder that was away from the start',
      permanent,
      { ...onlyVoter, ...bIsAway },
      '5.1 unaided: no node stays',
    ],
    [
      'but fully for one that went later',
      permanent,
      { ...onlyVoter, down: 'b', events: { 0: marks('b', 'away') } },
      '20 gave-up',
    ],
    ['or still runs', permanent, { ...onlyVoter, marks: { b: 'away' } }, '20 gave-up'],
    [
      'and not for one that holds nothing',
      permanent,
      { ...bIsAway, nodes: 'ab', map: { voters: [cardOf('a')], table: [] } },
      '0.1 unaided',
    ],
    [
      'a replaced holder may restart, so not all are leaving',
      plain,
      { marks: { b: 'replaced', c: 'waiting' }, down: 'b' },
      '3 unaided',
    ],
    ['unless it has left', plain, { marks: { b: 'replaced', c: 'waiting' }, down: 'b', left: 'b' }, '0.1 free'],
    [
      'a node that was down before a scale-in is given up',
      permanent,
      { ...onlyVoter, crashes: { 100: 'b' }, planAtMs: 3_000 },
      '8.1 unaided: no node stays',
    ],
    ['a plain leave awaits neither', plain, { ...onlyVoter, crashes: { 100: 'b' }, planAtMs: 3_000 }, '4 unaided'],
    ['a live newcomer is never given up', permanent, { ...onlyVoter, events: { 0: areNew('b') } }, 'open'],
    ['the last heir stays although it returns', plain, { marks: { b: 'retiring', c: 'retiring' } }, 'open'],
    ['but not if it retires too', permanent, { marks: { b: 'retiring', c: 'retiring' } }, '0.1 unaided'],
    [
      'nor for nodes that are down',
      plain,
      { marks: { b: 'retiring', c: 'retiring' }, down: 'bc', ports: { holdsLease: () => false } },
      '0 free',
    ],
    [
      'a node that returns awaits the hand-over of a live one',
      plain,
      { marks: { b: 'retiring' }, silent: 'c' },
      'open',
    ],
    ['but not that of a dead one', plain, { marks: { b: 'replaced' }, down: 'b' }, '8 unaided: too few'],
  ])('%s', (_title, plan, given, expected) =>
    expect(ending({ plan, ...given }).slice(0, expected.length)).toBe(expected),
  );
});

test.each([
  [
    'has company',
    plain,
    { ...bIsAway, nodes: 'abcdef', marks: { b: 'away', d: 'waiting' } },
    '0 a waiting, 5 a making-way, 5 b replaced',
  ],
  ['is beside a crashed node', plain, { down: 'b' }, '0 a waiting, 8 unaided'],
  ['is beside a silent node, and has heirs', plain, { nodes: 'abcd', silent: 'b' }, '0 a waiting, 1 a making-way'],
  ['retires beside a crashed node', permanent, { down: 'b' }, '0 a retiring, 0 b replaced'],
  ['does so without a lease', permanent, { down: 'b', ports: { holdsLease: no } }, '0 a retiring, 20 gave-up'],
  [
    'returns during a hand-over',
    plain,
    { nodes: 'abcde', marks: { b: 'retiring' }, events: { 1000: marks('b') } },
    '0 a making-way',
  ],
  ['returns among enough others', plain, { nodes: 'abcde' }, '0 a away, 0 free'],
  [
    'returns as a newcomer beside two proven nodes',
    plain,
    { silent: 'b', events: { 0: areNew('a') } },
    '0 a waiting, 8 unaided',
  ],
  ['returns as the only proven node', plain, { ...onlyVoter, events: { 0: areNew('b') } }, '0 a waiting, 1 unaided'],
  [
    'stays, and is not in charge',
    undefined,
    { nodes: 'abcd', marks: { d: 'retiring' }, down: 'd', ports: { isInCharge: no } },
    '',
  ],
  [
    'stays while another hands over',
    undefined,
    { nodes: 'abcd', marks: { b: 'retiring', d: 'retiring' }, down: 'd' },
    '',
  ],
  ['stays while an emptied node runs', undefined, { nodes: 'abcd', marks: { d: 'retiring' } }, ''],
  ['stays beside a proven node that has crashed empty', undefined, { nodes: 'abcd', down: 'd' }, ''],
  [
    'is a server beside a vanished newcomer',
    undefined,
    { down: 'b', map: { copiesReached: 2 }, events: { 0: areNew('b') }, absentNodes: 'await' },
    '',
  ],
  [
    'is not in charge of that newcomer',
    undefined,
    { down: 'b', map: { copiesReached: 2 }, events: { 0: areNew('b') }, ports: { isInCharge: no } },
    '',
  ],
])('the steps of a node that %s', (_title, plan, given, expected) => expect(story({ plan, ...given })).toBe(expected));

test.each([
  ['first if it has the lowest name', 'abc', ['b'], '0 a waiting, 8 unaided'],
  ['first if the lower ones are too few to stay', '1abc', ['1', 'b'], '0 a waiting, 8 unaided'],
  ['second if they are enough', '12abc', ['1', '2', 'b'], '0 a waiting, 16 unaided'],
  ['before a name that is longer', ['10', 'a', 'b', '11', 'c'], ['10', '11', 'b'], '0 a waiting, 8 unaided'],
])('of several that wait in vain, a node goes %s', (_title, nodes, waiting, expected) => {
  const given = { nodes, marks: Object.fromEntries(waiting.map((id) => [id, 'waiting'])) };
  const ports = { areVotersSettled: no };
  expect(story({ plan: plain, ...given, ports })).toBe(expected);
});

const hasNewDisk = ({ roster }) => ({
  roster: roster.map((node) => (node.id === 'c' ? rosterNode('c', { probation: 'newcomer' }) : node)),
});
const withoutC = {
  roster: [rosterNode('a'), rosterNode('b'), rosterNode('c', { storageId: 'lost' })],
  table: [placed('a', ['b'])],
  voters: [rosterNode('a'), rosterNode('b')],
};

test.each([
  ['keeps its place while another node fills a new disk', withoutC, { 100: hasNewDisk }, ''],
  ['is replaced if a further node joins meanwhile', withoutC, { 100: hasNewDisk, 1000: joins }, '1 b replaced'],
  ['is replaced in a cluster of two', { ...withoutC, copiesReached: 2 }, { 100: hasNewDisk }, '0 b replaced'],
])('a node that is away %s', (_title, map, events, expected) => {
  const ports = { isInCharge: no };
  expect(story({ ...bIsAway, absentNodes: 'replace', map, events, ports })).toBe(expected);
});

const questions = {
  awaited: (leaves, map, now) => leaves.awaited(map, now),
  yields: (leaves, map, now) => leaves.yields && !leaves.register(map, cardOf('a'), now),
  registers: (leaves, map, now) => leaves.register(map, { ...cardOf('a'), zone: 'new' }, now) !== undefined,
  mayGetVote: (leaves) => leaves.mayGetVote('b'),
  isSilent: (leaves, _map, now) => leaves.isSilent('b', now),
  wakes: (leaves, _map, now) => leaves.heardFrom('b', now),
  drains: ({ drainsUntil }) => drainsUntil !== undefined,
  leavesRoster: (leaves, map, now) => leaves.leaveRoster(map, now)?.roster.length,
  mark: (_leaves, map) => Object.values(map.roster[0].addresses).slice(1).join(),
};
const outside = { nodes: 'bcdef', marks: { b: 'retiring' } };
const decommissioned = {
  nodes: 'bcdae',
  events: {
    0: ({ roster }) => ({ roster: roster.map((node, at) => (at < 3 ? node : { ...node, state: 'decommissioning' })) }),
  },
};

test.each([
  ['awaited', { down: 'b' }, undefined],
  ['awaited', { down: 'bc' }, 'a majority of the replicas of 1 partitions'],
  ['awaited', { nodes: 'bac', marks: { a: 'away' } }, 'the cluster to record its return'],
  [
    'awaited',
    { nodes: 'bca', map: { voters: [cardOf('b')] }, events: { 0: areNew('ca') } },
    expect.stringMatching(/^c to end/),
  ],
  ['awaited', { marks: { b: 'retiring' } }, 'the vote and replicas of b to move'],
  ['awaited', { marks: { b: 'replaced' } }, undefined],
  ['awaited', { marks: { b: 'replaced' }, nodes: 'abcd' }, 'the vote and replicas of b to move'],
  ['awaited', { silent: 'bz', events: { 0: joins } }, 'the vote and replicas of b to move'],
  ['awaited', { marks: { b: 'away' }, events: { 0: joins } }, 'the vote and replicas of b to move'],
  ['yields', { ...outside, askAtMs: 20_000 }, true],
  ...[
    { askAtMs: 20_100 },
    { absentNodes: 'replace' },
    { marks: {} },
    { down: 'b' },
    { nodes: 'bcde' },
    { nodes: 'bcdefa' },
    { lacksMap: true },
  ].map((more) => ['yields', { ...outside, ...more }, false]),
  ['registers', {}, true],
  ['registers', { plan: permanent }, false],
  ['mayGetVote', { silent: 'b' }, true],
  ['mayGetVote', { plan: permanent }, true],
  ['mayGetVote', { plan: permanent, silent: 'b' }, false],
  ['isSilent', { crashes: { 100: 'b' }, askAtMs: 2_000 }, true],
  ['wakes', { silent: 'b' }, false],
  ['wakes', { plan: permanent }, false],
  ['wakes', { plan: permanent, silent: 'b' }, true],
  ['drains', { plan: plain, ...leading, askAtMs: 100 }, true],
  ['drains', { plan: plain, ...leading, askAtMs: 20_000 }, false],
  ['leavesRoster', {}, undefined],
  ['leavesRoster', decommissioned, 4],
  ['leavesRoster', { ...decommissioned, ports: { hasUnsent: yes } }, undefined],
  ['mark', { plan: plain, askAtMs: 100 }, 'away,yes'],
  ['mark', { plan: plain, askAtMs: 100, map: { format: { number: 4 } } }, 'away'],
  ['mark', { plan: plain, silent: 'b', askAtMs: 200 }, ''],
  ['mark', { plan: plain, silent: 'b', askAtMs: 300 }, 'waiting,yes'],
  ['mark', { plan: plain, down: 'b', askAtMs: 100 }, 'waiting,yes'],
])('%s with %j is %j', (question, given, expected) =>
  expect(story({ ask: questions[question], ...given })).toEqual(expected),
);

test.each([
  ['stays', {}, ''],
  ['stays as the only voter', onlyVoter, ''],
  ['has a newcomer', { events: { 0: joins } }, 'bbbb'],
  ['leaves', { plan: plain }, 'bbbb'],
  ['leaves beside a dead node', { plan: plain, down: 'b' }, ''],
  ['retires', { plan: permanent }, ''],
  ['retires as the only voter', { plan: permanent, ...onlyVoter }, 'bbbb'],
])('the calls for a silent node by one that %s', (_title, given, expected) => {
  let asked = '';
  expect(
    story({ silent: 'b', ports: { ping: (id) => (asked += id) }, ask: () => asked, askAtMs: 1_500, ...given }),
  ).toBe(expected);
});

test.each([
  [
    'a node that makes way has no time limit of its own',
    plain,
    { ...bIsAway, nodes: 'abcde', events: { 8000: marks('e', 'away') } },
    'open',
  ],
  [
    'a holder that is away is no victim of a scale-in',
    permanent,
    { ...onlyVoter, crashes: { 100: 'b' }, events: { 100: marks('b', 'away') }, planAtMs: 3_000 },
    '23 gave-up',
  ],
  [
    'a single node was not left behind',
    permanent,
    { nodes: 'a', strangers: [{ id: 'z', alive: true }], ports: { holdsLease: no } },
    '5 unaided: no node stays',
  ],
  [
    'a node is not its own heir',
    { permanent: true, timeoutMs: 0 },
    { ports: { canStore: (id) => id === 'a' } },
    '0 gave-up: no node that stays',
  ],
])('%s', (_title, plan, given, expected) => expect(ending({ plan, ...given })).toContain(expected));

test('an outcome is final', () => {
  const ask = (leaves, map, now) => (
    leaves.watch({ ...map, ...emptied() }, now),
    [leaves.outcome.kind, leaves.next({ ...map, ...withMark(map, ['a']) }, now)]
  );
  expect(story({ plan: { permanent: true, timeoutMs: 200 }, ask, askAtMs: 1_000 })).toEqual(['gave-up', undefined]);
});

test.each([
  ['a newcomer that was silent before', {}, '8 unaided'],
  ['a newcomer that answers', { silent: '' }, undefined],
  ['a newcomer that has just joined', { planAtMs: 1_000 }, undefined],
])('all nodes retire beside %s, which membership does not suspect', (_title, given, expected) => {
  const allStop = { nodes: 'abcd', marks: { b: 'retiring', c: 'retiring' }, plan: permanent, planAtMs: 3_000 };
  const steps = story({ ...allStop, silent: 'd', events: { 0: areNew('d') }, ...given });
  expect(steps.match(/\d+ unaided/)?.[0]).toBe(expected);
});
