import { expect } from 'vitest';
import { Ledger } from '../../src/testing/ledger.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';
import { smallLayOut } from '../sim/short-log.js';

export async function simulatedNodes(nodes = 3, options = {}, tuning = {}) {
  const node = { policies: { partitions: 1 }, ...options };
  const cluster = new Cluster(
    { seed: 1, nodes, stateMachine: () => new Ledger(), node, transcriptLines: 0 },
    { ...smallLayOut, ...tuning },
  );
  expect(await cluster.run(30_000, () => cluster.nodes.every(({ isReady }) => isReady))).toBe(true);
  return cluster;
}
