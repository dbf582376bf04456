import { Random } from '@engram/kernel';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { SimulatedMachine } from '../simulated-machine.js';
import { Pod } from './pod.js';

class IdleMachine extends SimulatedMachine {
  boot() {
    return {};
  }
}

test('a pod that starts in the first moments of a world has a process', () => {
  const world = new SimWorld({ seed: 1 });
  const events = [];
  const ports = {
    plan: { startMsMax: 1, probeEveryMs: 1 },
    random: Random.fromSeed(1),
    launch: () => new IdleMachine(world, 1, () => undefined).switchOn(),
    probe: () => true,
    lifeMsOf: () => undefined,
    report: (_, event) => events.push(event),
  };
  const pod = new Pod(ports, 0, 0, 0);
  pod.advance(0);
  pod.advance(0);
  expect(events).toEqual(['starts', 'ready']);
});
