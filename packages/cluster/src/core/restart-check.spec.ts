import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { RestartCheck } from './restart-check.js';

const at = (ms: number) => instant(ms * 1_000);
const inEpoch = (epoch: number, [primary, ...followers] = 'abc') => placed(primary, followers, { epoch });

/** Node `a` restarts as primary in epoch 5 with 10 entries, and gets a lease. `seqs` has the answers of its followers. */
function restarted({
  seqs = {},
  epoch = 5,
  promised = 5,
  unfit = '',
  wiped = '',
  policy = 'majority',
  voters = [],
  ...ports
}) {
  const mapWith = (placement) =>
    mapOf([...'abc'], [placement, inEpoch(1, 'ba'), inEpoch(1, 'bc')], { policies: { partitionPolicy: policy } });
  const [map, reports, stale] = [mapWith(inEpoch(5)), [], []];
  const check = new RestartCheck({
    id: 'a',
    outbox: { report: (level, _, details) => reports.push({ level, ...details }) },
    replica: () => ({ position: { epoch: 5, seq: 10 }, promised }),
    streamTo: () => 1,
    ask() {},
    isGivenUp: (id) => wiped.includes(id),
    isWiped: (id) => wiped.includes(id),
    hasFailed: () => false,
    canLead: (id) => !unfit.includes(id),
    hasRoomForEpoch: () => true,
    suspendVote: () => voters,
    setStale: (partition, isStale) => stale.push(`${partition} ${isStale}`),
    ...ports,
  });
  check.mapChanged(map, true);
  check.advance(map, true, at(0));
  for (const [id, seq] of Object.entries(seqs)) check.answered(id, 0, { epoch, seq });
  const verdict = (placement = inEpoch(5), ms = 1_000) => {
    check.mapChanged(mapWith(placement), true);
    return check.review(mapWith(placement), at(ms))?.table[0] ?? (check.holds(0) ? 'waits' : 'ends');
  };
  return { verdict, reports, stale };
}

test.each([
  ['resumes its epoch if no follower is ahead', { seqs: { b: 10, c: 9 } }, 'ends'],
  ['waits without an answer', {}, 'waits'],
  ['needs none if availability comes first', { policy: 'available' }, inEpoch(6)],
  ['skips epochs with a bare majority', { seqs: { b: 10 } }, inEpoch(106)],
  ['skips others with another witness', { seqs: { c: 10 } }, inEpoch(206)],
  ['keeps its epoch without room for another', { seqs: { b: 10 }, hasRoomForEpoch: () => false }, 'ends'],
  ['waits if most replicas were wiped', { wiped: 'bc' }, 'waits'],
  ['goes on then if availability comes first', { wiped: 'bc', policy: 'available' }, inEpoch(6)],
  ['goes on if one was wiped', { wiped: 'c', seqs: { b: 10 } }, inEpoch(106)],
  ['that has lost entries needs a majority without itself', { seqs: { b: 11 } }, 'waits'],
  [
    'then names the most advanced follower, even an unfit one',
    { seqs: { b: 11, c: 12 }, unfit: 'c' },
    inEpoch(6, 'cba'),
  ],
  ['prefers the fit one of equal followers', { seqs: { b: 11, c: 11 }, unfit: 'b' }, inEpoch(6, 'cba')],
  [
    'that has shipped early names only a fit one',
    { seqs: { b: 11, c: 12 }, unfit: 'c', promised: 6 },
    inEpoch(7, 'bca'),
  ],
  ['names none with entries of an unknown epoch', { seqs: { b: 11, c: 11 }, epoch: 6 }, inEpoch(6)],
])('a restarted primary %s', (_, given, expected) => {
  expect(restarted(given).verdict()).toEqual(expected);
});

test.each([
  [1_000, 1],
  [500, undefined],
])('the last follower is awaited for %i ms with the stream %s', (ms, stream) => {
  const { verdict } = restarted({ seqs: { b: 10 }, streamTo: () => stream });
  expect([ms - 1, ms].map((each) => verdict(inEpoch(5), each))).toEqual(['waits', inEpoch(106)]);
});

test.each([
  [{}, ['0 true', '1 true'], []],
  [{ policy: 'available' }, [], []],
  [{ isGivenUp: (id) => id === 'b' }, ['0 true', '1 true', '1 false'], []],
  [{ voters: ['b', 'c'] }, ['0 true', '1 true'], [{ level: 'warn', voters: 'b,c' }]],
])('with %o, a loss is reported once, and marks replicas as stale: %j', (given, marks, further) => {
  const { verdict, reports, stale } = restarted({ seqs: { b: 11 }, ...given });
  for (const _ of [1, 2]) verdict();
  expect([stale, reports]).toEqual([
    marks,
    [{ level: 'warn', partition: 0, follower: 'b', entry: 10, followerEntry: 11 }, ...further],
  ]);
});

test.each([
  ['takes up the next epochs', [inEpoch(106), inEpoch(156)], 'ends'],
  ['passes an epoch that skips', [inEpoch(157), inEpoch(157)], inEpoch(158)],
  ['passes its own if the epoch goes back', [inEpoch(105)], inEpoch(107)],
  ['leads once it has', [inEpoch(105), inEpoch(107)], 'ends'],
  ['forgets its doubt once another has led', [inEpoch(105), inEpoch(106, 'bac'), inEpoch(300)], 'ends'],
])('a primary that began with a bare majority %s', (_, placements, expected) => {
  const { verdict } = restarted({ seqs: { b: 10 } });
  expect(verdict(inEpoch(106))).toBe('ends');
  expect(placements.map((each) => verdict(each)).at(-1)).toEqual(expected);
});
