import { randomFaults } from '@engram/cluster/internal/simulation';
import { calmMs, type ClusterScenario } from '../scenario.js';

export const storm: ClusterScenario = {
  name: 'storm',
  summary: 'Random faults of every kind but a lost disk for forty seconds, as the seed has it.',
  schedule: (nodes, random) =>
    randomFaults(random, {
      nodes,
      kinds: ['kill', 'power-cut', 'stop', 'pause', 'partition', 'one-way', 'slow-disk', 'full-disk'],
      fromMs: calmMs,
      untilMs: calmMs + 40_000,
      everyMs: 3_500,
      lastsMsMax: 6_000,
    }),
};
