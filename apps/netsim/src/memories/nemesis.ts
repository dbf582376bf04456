import type { Random } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { SimulatedCluster } from './cluster.js';

export const faults = [
  'power-cut',
  'kill',
  'stop',
  'blackout',
  'partition',
  'one-way',
  'ring',
  'pause',
  'slow-disk',
  'full-disk',
] as const;
export type Fault = (typeof faults)[number];

/** Causes a fault about every `everyMs`, until the given time, and repairs each one a while later. */
export async function breakThings(
  cluster: SimulatedCluster,
  random: Random,
  kinds: readonly Fault[],
  everyMs: number,
  untilMs: number,
  count: (what: string) => void,
): Promise<void> {
  const { world, clock, machines } = cluster;
  const soon = (mend: () => void, msMax = 4 * everyMs): void =>
    world.at(Math.min(untilMs, world.nowMs + 200 + random.below(msMax)), mend);
  while (world.nowMs < untilMs) {
    await sleep(clock, 100 + random.below(2 * everyMs));
    if (world.nowMs >= untilMs) return;
    const machine = random.pick(machines);
    const others = machines.filter((other) => other !== machine).map(({ id }) => id);
    const kind = random.pick(kinds);
    count(kind);
    switch (kind) {
      case 'power-cut':
      case 'kill':
        cluster.kill(machine, kind === 'kill' ? 'process' : 'power');
        soon(() => cluster.start(machine));
        break;
      case 'stop':
        cluster.stopAndStart(machine);
        break;
      case 'blackout':
        for (const one of machines) cluster.kill(one, 'power');
        for (const one of machines) soon(() => cluster.start(one), everyMs);
        break;
      case 'partition':
        world.network.partition([[machine.id], others]);
        soon(() => world.network.heal());
        break;
      case 'one-way':
        world.network.block([machine.id], [random.pick(others)]);
        soon(() => world.network.heal());
        break;
      case 'ring':
        // Each node reaches its two neighbours, so in a ring of five it sees a majority of its own.
        for (const [at, { id }] of machines.entries())
          world.network.block(
            [id],
            machines
              .filter(
                (_, other) => ![0, 1, machines.length - 1].includes((other - at + machines.length) % machines.length),
              )
              .map((far) => far.id),
          );
        soon(() => world.network.heal(), 10 * everyMs);
        break;
      case 'pause':
        cluster.node(machine.id).pause(100 + random.below(4_000));
        break;
      case 'slow-disk': {
        const { syncMs } = machine;
        machine.syncMs = 100 + random.below(500);
        soon(() => (machine.syncMs = Math.min(syncMs, 40)));
        break;
      }
      case 'full-disk':
        // Disks of the same size often fill up together.
        for (const one of random.chance(0.5) ? machines : [machine]) {
          one.isFull = true;
          soon(() => (one.isFull = false));
        }
        break;
    }
  }
}
