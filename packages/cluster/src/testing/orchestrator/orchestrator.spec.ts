import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Orchestrator } from './orchestrator.js';

test.each([
  [1, {}, 1, 0],
  [5, {}, 2, 1],
  [3, { maxSurge: 0 }, 0, 1],
  [3, { maxSurge: 0, maxUnavailable: 2 }, 0, 2],
])('a rollout of %i pods with %j begins with %i more and %i stopping', (length, limits, more, stopping) => {
  // Stand-ins for machines and their simulation, in which time stands still.
  const ticks = [];
  const world = { random: () => Random.fromSeed(1), at: (_ms, tick) => ticks.push(tick) };
  const orchestrator = new Orchestrator(
    { world, nowMs: 0, sleep: () => new Promise(() => undefined) },
    { controller: 'deployment', startMsMax: 100, probeEveryMs: 100, graceMs: 100 },
    Array.from({ length }, () => ({ isAlive: true, stop() {} })),
    { probe: () => true },
  );
  void orchestrator.play([{ kind: 'rollout', ...limits }]);
  ticks[0]();
  expect(orchestrator.pods.filter(({ isTerminating }) => !isTerminating)).toHaveLength(length + more);
  expect(orchestrator.serving).toHaveLength(length - stopping);
});
