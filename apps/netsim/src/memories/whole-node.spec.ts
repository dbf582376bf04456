import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { clusterCommandOf, clusterPlanOf, type ClusterPlan } from '../clusters/plan.js';
import { runCluster } from '../clusters/run-cluster.js';
import { operations, type Operation } from '../model/journal.js';
import { nodeChecks } from './play.js';
import { faultsFromMs, memoriesStorm, yearMs } from './scenarios.js';

const shortStorm = (seed: number): ClusterPlan => ({
  kind: 'cluster',
  scenario: memoriesStorm.name,
  seed: String(seed),
  names: ['n1', 'n2', 'n3'],
  schedule: [
    { atMs: faultsFromMs, kind: 'stop', node: 'n1', of: 'stop' },
    { atMs: faultsFromMs + 300, kind: 'restart', node: 'n1' },
    { atMs: faultsFromMs + 600, kind: 'jump-wall-clock', node: 'n3', byMs: -yearMs },
    { atMs: faultsFromMs + 900, kind: 'full-disk', node: 'n2', forMs: 300, of: 'full-disk' },
    { atMs: faultsFromMs + 1_400, kind: 'jump-wall-clock', node: 'n3', byMs: yearMs },
    { atMs: faultsFromMs + 1_500, kind: 'block', from: ['n1'], to: ['n3'], of: 'one-way' },
    { atMs: faultsFromMs + 1_800, kind: 'heal' },
    { atMs: faultsFromMs + 2_000, kind: 'kill', node: 'n2', how: 'power', of: 'power-cut' },
    { atMs: faultsFromMs + 2_100, kind: 'restart', node: 'n2', storage: 'lost' },
  ],
  quietAtMs: faultsFromMs + 2_200,
  memories: {
    partitions: 2,
    clients: 12,
    pauseMsMax: 200,
    habits: [
      'repeats',
      'contests',
      'batches',
      'corrections',
      'vectors',
      'levels',
      'forgets',
      'filters',
      'deletes',
      'policies',
      'reads',
      'searches',
      'keys',
      'chats',
      'liar',
      'upgrade',
      'full-disks',
    ],
  },
});

/** These need a further node, a second cluster or a long outage. */
const lengthy: readonly Operation[] = ['resolve', 'purge', 'backup', 'restore', 'join', 'removal'];

test('whole nodes agree with the model through two seconds of faults @slow', async () => {
  let missing = [
    ...operations.filter((operation) => !lengthy.includes(operation)),
    ...['stop', 'jump-wall-clock', 'full-disk', 'one-way', 'power-cut', 'lost-disk', 'lie by send-control'],
  ];
  // Mostly one run is enough, but a seed may leave out a rare operation.
  for (const seed of seeds(1, 2, 3, 4, 5, 6, 7, 8, 9, 10)) {
    const { report, history } = await runCluster(shortStorm(seed));
    const { checks, voidBecause, verdict, facts = {} } = report;
    expect([...checks.flatMap(({ violations }) => violations), ...voidBecause], `seed ${seed}`).toEqual([]);
    expect(verdict).toBe('passed');
    expect(checks.map(({ checker }) => checker)).toEqual(expect.arrayContaining(Object.keys(nodeChecks)));
    expect(facts['acknowledged']).toBeGreaterThanOrEqual(300);
    for (const noFault of ['heal', 'restart', 'takeover', 'provisional']) expect(facts).not.toHaveProperty(noFault);
    const { replicas, writes, quietAtMs, equalAtMs } = history!;
    expect(equalAtMs).toBeGreaterThan(quietAtMs);
    expect(replicas.map(({ length }) => length)).toEqual([3, 3]);
    expect(writes.filter(({ outcome }) => outcome === 'acknowledged').length).toBeGreaterThanOrEqual(facts['store']!);
    expect(writes.filter(({ outcome, reason }) => (outcome === 'acknowledged') !== (reason === undefined))).toEqual([]);
    missing = missing.filter((fact) => !(fact in facts));
    if (missing.length === 0) break;
  }
  expect(missing).toEqual([]);
});

test.each(seeds(8))('whole nodes agree with the model through a storm of faults, seed %i @slow', async (seed) => {
  const { report } = await runCluster(clusterPlanOf(memoriesStorm, { seed: String(seed) }));
  expect(
    report.checks.flatMap(({ violations }) => violations),
    clusterCommandOf(report.plan),
  ).toEqual([]);
  expect(report.voidBecause).toEqual([]);
});
