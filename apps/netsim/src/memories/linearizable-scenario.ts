import { randomFaults } from '@engram/cluster/internal/simulation';
import type { ClusterScenario } from '../clusters/scenario.js';

const faultsFromMs = 200;
const faultsUntilMs = 5_000;
const otherKinds = [
  'partition',
  'power-cut',
  'kill',
  'stop',
  'blackout',
  'one-way',
  'pause',
  'slow-disk',
  'drift',
] as const;

/** Apart from `playLinearizable`, so that listing the scenarios does not load the engine. */
export const memoriesLinearizable: ClusterScenario = {
  name: 'memories-linearizable',
  summary: 'Clients store, forget and get the same ids through cuts, crashes, pauses and clock drift.',
  afterwardsMs: 300,
  // Each node leads a partition, so that every fault hits a primary.
  memories: () => ({ nodes: 3, partitions: 3, clients: 4, pauseMsMax: 600, habits: [] }),
  schedule(nodes, random, { faults } = {}) {
    const [victim, ...others] = random.shuffle(nodes) as [string, ...string[]];
    const atMs = faultsFromMs + random.below(400);
    const healAtMs = atMs + 3_000 + random.below(1_200);
    const kinds = faults ?? random.shuffle(otherKinds).slice(0, 3);
    // Half of the runs leave the first failover undisturbed.
    const fromMs = random.chance(0.5) ? atMs : healAtMs - 500;
    return [
      { atMs, kind: 'partition', groups: [[victim], others.sort()], of: 'partition' },
      { atMs: healAtMs, kind: 'heal' },
      ...randomFaults(random, { nodes, kinds, fromMs, untilMs: faultsUntilMs, everyMs: 1_200, lastsMsMax: 3_000 }),
    ];
  },
};
