import type { Random } from '@engram/kernel';
import { createHost } from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import type { SimEnv } from '@engram/kernel/sim';
import { startClusterNode } from '../node/start-cluster-node.js';
import { simulatedDevices, type SimulatedParts } from './simulated-devices.js';

/** The time and the random numbers of a simulated process, and the devices that the libraries take from it. */
export function serviceHostOf(env: SimEnv, devices: object = {}): ServiceHost {
  const { clock } = env;
  const [own, libraries] = [env.random.fork('service'), env.random.fork('libraries')];
  let streams = 0;
  const parts = {
    clock,
    backgroundClock: clock,
    wallClockMs: () => env.wallClockMs(),
    newRandom: () => libraries.fork(String(streams++)),
    nextTurn: () => new Promise<void>((resolve) => clock.soon(resolve)),
    startClusterNode,
    clusterDevices: simulatedDevices(env, devices as SimulatedParts, () => host),
  };
  const host: ServiceHost = createHost(
    { ...devices, ...parts },
    { random: () => own.float(), randomUUID: () => uuidOf(own) },
  );
  return host;
}

export function uuidOf(random: Random): string {
  return 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx'.replaceAll(/[xy]/g, (digit) =>
    (digit === 'x' ? random.below(16) : 8 + random.below(4)).toString(16),
  );
}
