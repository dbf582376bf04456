import { createHost } from '@engram/kernel/internal/node';
import { expect } from 'vitest';
import { Ledger } from '../../src/testing/ledger.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';

export async function simulatedNodes(nodes = 3) {
  const node = { policies: { partitions: 1 } };
  const cluster = new Cluster({ seed: 1, nodes, stateMachine: () => new Ledger(), node, transcriptLines: 0 });
  cluster.program.optionsOf = (machine) => ({ host: clocksOf(machine) });
  expect(await cluster.run(30_000, () => cluster.nodes.every(({ isReady }) => isReady))).toBe(true);
  return cluster;
}

/** For `node.swim.host`, where `simulateCluster` leaves the real machine. */
function clocksOf(machine) {
  const clock = Object.fromEntries(
    ['now', 'schedule', 'soon'].map((method) => [method, (...args) => machine.latest.env.clock[method](...args)]),
  );
  return createHost({ clock, backgroundClock: clock, wallClockMs: () => machine.latest.env.wallClockMs() }, {});
}
