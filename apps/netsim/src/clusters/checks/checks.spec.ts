import { expect, test } from 'vitest';
import type { ClusterHistory, Write } from '../history.js';
import { clusterPlanOf } from '../plan.js';
import { clusterScenarioNamed } from '../scenarios.js';
import { clusterChecks } from './index.js';

const write = (number: number, more: Partial<Write> = {}): Write => ({
  number,
  node: 'n1',
  partition: 0,
  ack: 'quorum',
  startMs: 3_000 + number * 1_000,
  endMs: 3_010 + number * 1_000,
  outcome: 'acknowledged',
  place: { epoch: 1, seq: number + 1 },
  ...more,
});

/** A run in which nothing went wrong: one partition, and a write each second. */
function history(more: Partial<ClusterHistory> = {}): ClusterHistory {
  const writes = more.writes ?? Array.from({ length: 40 }, (_, number) => write(number));
  const stored = new Set(writes.filter(({ outcome }) => outcome === 'acknowledged').map(({ number }) => number));
  return {
    plan: { ...clusterPlanOf(clusterScenarioNamed('failover'), { seed: '1' }), quietAtMs: 40_000 },
    formedAtMs: 2_000,
    firstPrimaries: ['n1'],
    faults: [],
    events: [],
    writes,
    replicas: [['n1', 'n2', 'n3'].map((node) => ({ node, writes: stored }))],
    quietAtMs: 44_000,
    equalAtMs: 44_500,
    endMs: 44_500,
    ...more,
  };
}

const broken = (run: ClusterHistory): readonly string[] =>
  clusterChecks.flatMap(({ name, check }) => check(run).map((violation) => `${name} ${violation}`));

test('a run without a fault keeps every promise', () => {
  expect(broken(history())).toEqual([]);
});

test('an acknowledged write that one replica lacks is lost', () => {
  const run = history({ writes: [...history().writes] });
  const [first, ...others] = run.replicas[0] ?? [];
  const lacking = { node: 'n1', writes: new Set([...(first?.writes ?? [])].filter((number) => number !== 7)) };
  expect(broken({ ...run, replicas: [[lacking, ...others]] })).toEqual([
    'nothing-lost 10.010 s: write 7 to partition 0 was acknowledged through n1, and is missing on n1',
  ]);
});

test('a write that was reported as failed must not be stored', () => {
  const run = history();
  const writes = run.writes.with(7, write(7, { outcome: 'failed' }));
  expect(broken({ ...run, writes })[0]).toMatch(/^nothing-invented .* was reported as failed, and is on n1$/);
});

test('two writes in one place of the log prove two primaries', () => {
  const writes = history().writes.with(7, write(7, { place: { epoch: 1, seq: 7 } }));
  expect(broken(history({ writes }))).toEqual([
    'one-primary 10.010 s: two nodes acknowledged writes to partition 0 as its primary: 6 and 7 have the same place in its log',
  ]);
});

test('a primary that was replaced must not acknowledge later writes', () => {
  const writes = history().writes.with(6, write(6, { place: { epoch: 2, seq: 7 } }));
  expect(broken(history({ writes }))[0]).toMatch(/^one-primary 10\.010 s: a deposed primary of partition 0/);
});

test('writes must return after a fault, but not while two nodes are down', () => {
  const kill = (node: string) => ({ atMs: 10_000, kind: 'kill', node }) as const;
  const writes = history().writes.map((each) => (each.number > 6 ? write(each.number, { outcome: 'unknown' }) : each));
  expect(broken(history({ writes, faults: [kill('n2')] }))).toEqual([
    'writes-return 19.010 s: no write to partition 0 has succeeded since 9.010 s',
  ]);
  expect(broken(history({ writes, faults: [kill('n2'), kill('n3')] }))).toEqual([]);
});

test('a node that says that it is ready must take the next write, unless a fault prevents it', () => {
  const ready = { atMs: 9_500, node: 'n1', kind: 'ready' } as const;
  const writes = history().writes.with(7, write(7, { outcome: 'failed', reason: 'it is stopping' }));
  expect(broken(history({ writes, events: [ready] }))).toEqual([
    'ready-is-ready 10.010 s: n1 was ready at 9.500 s, and its next write failed: it is stopping',
  ]);
  const pause = { atMs: 9_600, kind: 'pause', node: 'n1', forMs: 100 } as const;
  expect(broken(history({ writes, events: [ready], faults: [pause] }))).toEqual([]);
});

test('a node that was started again and did not start is still down', () => {
  const kill = (node: string, atMs = 10_000) => ({ atMs, kind: 'kill', node }) as const;
  const faults = [kill('n2'), { atMs: 10_500, kind: 'restart', node: 'n2' } as const, kill('n3', 11_000)];
  const writes = history().writes.map((each) => (each.number > 6 ? write(each.number, { outcome: 'unknown' }) : each));
  const failed = { atMs: 10_600, node: 'n2', kind: 'start-failed', about: { reason: 'the disk is full' } } as const;
  expect(broken(history({ writes, faults }))).toHaveLength(1);
  expect(broken(history({ writes, faults, events: [failed] }))).toEqual([]);
});

test('a write that ended because its node was killed says nothing about whether the node was ready', () => {
  const ready = { atMs: 9_500, node: 'n1', kind: 'ready' } as const;
  const writes = history().writes.with(7, write(7, { outcome: 'unknown', reason: 'the node died before it answered' }));
  const faults = [
    { atMs: 10_010, kind: 'kill', node: 'n1' },
    { atMs: 10_020, kind: 'restart', node: 'n1' },
  ] as const;
  expect(broken(history({ writes, events: [ready] }))).toHaveLength(1);
  expect(broken(history({ writes, faults, events: [ready] }))).toEqual([]);
});

test.each([
  [[[1], [1]], []],
  [[[1, 2], [1]], ['44.500 s: of 2 writes to partition 0, n1 has 2, n2 has 1']],
  [[[1]], ['44.500 s: fewer than two replicas of partition 0 are running']],
])('a partition needs two replicas with the same writes in the end: %j', (held, violations) => {
  const replicas = [held.map((writes, at) => ({ node: `n${at + 1}`, writes: new Set(writes) }))];
  const { check } = clusterChecks.find(({ name }) => name === 'replicas-equal')!;
  expect(check(history({ replicas, equalAtMs: undefined }))).toEqual(violations);
});
