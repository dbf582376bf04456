import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ReplicaRanks, ReplicaTimes, SearchCore } from './index.js';

const machines = ['a', 'b'];
const at = (ms: number) => plusMs(instant(0), ms);
const bestOf = (ranks: ReplicaRanks) => machines[ranks.best(machines)];

function ranksOf(averages: Record<string, number>, open: Record<string, number> = {}): ReplicaRanks {
  const ranks = new ReplicaRanks();
  for (const [machine, ms] of Object.entries(averages))
    for (let count = 0; count < 10; count++) ranks.ended(machine, 'answered', ms);
  for (const [machine, requests] of Object.entries(open))
    for (let count = 0; count < requests; count++) ranks.asked(machine);
  return ranks;
}

/** The number of the first search that probes, among 1 000 that prefer `a`. */
function firstProbe(ranks: ReplicaRanks, everyMs: number): number | undefined {
  for (let search = 0; search < 1_000; search++)
    if (ranks.takeProbe(machines, 0, at(search * everyMs)) === 1) return search;
  return undefined;
}

function begun(ranks: ReplicaRanks, times: ReplicaTimes, ms: number) {
  const terms = { shards: [{ name: 's', replicas: machines }], limit: 1, deadline: at(ms + 500) };
  const core = new SearchCore({ ...terms, order: () => 0, key: String }, times, ranks);
  const [ask] = core.handle({ kind: 'wake' }, at(ms));
  return { core, asked: ask.replica };
}

test('the first replica stays while it is about as fast as the others', () => {
  expect(bestOf(ranksOf({ a: 13, b: 10 }))).toBe('a');
});

test('a clearly faster replica takes over', () => {
  expect(bestOf(ranksOf({ a: 20, b: 10 }))).toBe('b');
});

test('of equally fast replicas, the one with fewer open requests is chosen', () => {
  expect(bestOf(ranksOf({ a: 10, b: 10 }, { a: 1 }))).toBe('b');
});

test('a replica that has not been measured shares the load', () => {
  expect(bestOf(ranksOf({ a: 1 }, { a: 1 }))).toBe('b');
});

test('a busy replica is preferred to an idle one that is ten times slower', () => {
  expect(bestOf(ranksOf({ a: 100, b: 10 }, { b: 30 }))).toBe('b');
});

test.each([
  ['failed', 0],
  ['unanswered', 10],
])('a replica whose requests end as %s after %i ms loses its place', (outcome, ms) => {
  const ranks = ranksOf({ a: 10, b: 10 });
  for (let count = 0; count < 10; count++) ranks.ended('a', outcome, ms);
  expect(bestOf(ranks)).toBe('b');
});

test('a replica that is passed over gets a probe after 100 searches', () => {
  expect(firstProbe(new ReplicaRanks(), 1_000)).toBe(100);
});

test('it gets at most one probe a second', () => {
  expect(firstProbe(new ReplicaRanks(), 2)).toBe(500);
});

test('a few probes bring a replica back after a long outage', () => {
  const ranks = ranksOf({ a: 10, b: 10 }, { a: 1 });
  for (let count = 0; count < 10_000; count++) ranks.ended('b', 'failed', 1);
  for (let probe = 0; probe < 12; probe++) {
    firstProbe(ranks, 1_000);
    ranks.asked('b');
    ranks.ended('b', 'answered', 10);
  }
  expect(bestOf(ranks)).toBe('b');
});

test('a probe is hedged after the usual time of the best replica, even without a budget', () => {
  const ranks = ranksOf({ a: 10, b: 300 });
  const times = new ReplicaTimes();
  times.answered('a', 10);
  times.answered('b', 300);
  while (times.takeExtra());
  firstProbe(ranks, 10);
  const { core, asked } = begun(ranks, times, 2_000);
  expect(asked).toBe('b');
  expect(core.handle({ kind: 'wake' }, at(2_010))).toMatchObject([{ kind: 'ask', replica: 'a' }]);
});

test('a request that goes to a slow replica because the fast one is busy is hedged early, even without a budget', () => {
  const times = new ReplicaTimes();
  times.answered('a', 10);
  times.answered('b', 30);
  while (times.takeExtra());
  const { core, asked } = begun(ranksOf({ a: 10, b: 30 }, { a: 20 }), times, 0);
  expect(asked).toBe('b');
  expect(core.handle({ kind: 'wake' }, at(10))).toMatchObject([{ kind: 'ask', replica: 'a' }]);
});

test('a replica that has never responded does not count as faster', () => {
  expect(ranksOf({ a: 200 }).muchFasterThan(machines, 0)).toBeUndefined();
});

test('a search counts as an open request until it is abandoned', () => {
  const ranks = ranksOf({ a: 10, b: 10 });
  const { core } = begun(ranks, new ReplicaTimes(), 0);
  expect(bestOf(ranks)).toBe('b');
  core.abandon(at(400));
  expect(bestOf(ranks)).toBe('a');
});
