/** A map with a merge, of which one machine misbehaves at a time. `MAP_SEEDS=500` runs more seeds. */
import { openSharedMap, type LiveMap } from '@engram/gossip';
import { expect, test } from 'vitest';
import { seeds } from '../../testing/test-tier.js';
import { World } from './world.js';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const hourMs = 3_600_000;
/** After the faults have ended, all have every key within this time. */
const catchUpMs = 90_000;

class Trial {
  readonly world: World;
  readonly #maps: LiveMap<number>[] = [];
  /** By machine, the reasons that its present process has reported. */
  readonly #reports: string[][] = [];
  readonly #merges: ('works' | 'blocks' | 'throws')[] = [];
  /** By key, the greatest value that was saved. */
  readonly #saved = new Map<string, number>();
  #writes = 0;

  constructor(seed: number) {
    this.world = new World(seed, 3);
  }

  async start(index: number): Promise<void> {
    const { world } = this;
    const merge = (a: number, b: number): number => {
      if (this.#merges[index] === 'throws') throw new Error('the merge has a bug');
      if (this.#merges[index] === 'blocks') world.machines[index]!.blockedUntilMs = world.nowMs + 12_000;
      this.#merges[index] = 'works';
      return Math.max(a, b);
    };
    const reports: string[] = [];
    const opening = openSharedMap(merge, world.optionsOf(index)).then((map) => {
      map.on('peer-reported', ({ reason }) => reports.push(reason));
      return map;
    });
    this.#maps[index] = await world.settle(opening);
    this.#reports[index] = reports;
  }

  async write(index: number): Promise<void> {
    const { random } = this.world;
    const kind = random.pick(['score', 'token']);
    const key = `${kind} ${random.below(3)}`;
    this.#writes += 1;
    const map = this.#maps[index]!;
    map.set(key, this.#writes, kind === 'token' ? { ttlMs: hourMs } : {});
    await this.world.settle(map.saved());
    this.#saved.set(key, this.#writes);
  }

  async misbehave(index: number): Promise<void> {
    const { world } = this;
    const machine = world.machines[index]!;
    const other = (index + 1) % 3;
    const fault = world.random.pick(['clock', 'blocks', 'throws', 'restart', 'leave beside a crash'] as const);
    if (fault === 'clock') machine.clockAheadMs = 2 * hourMs;
    if (fault === 'blocks' || fault === 'throws') this.#merges[index] = fault;
    if (fault === 'restart' || fault === 'leave beside a crash') world.crash(index);
    if (fault === 'leave beside a crash') {
      await world.settle(this.#maps[other]!.close());
      expect(this.#maps[other]!.status().handedOver).toBe(true);
      world.crash(other);
      await this.start(other);
    }
    await this.write(other);
    if (fault === 'clock' && world.random.chance(0.5)) await this.write(index);
    await world.run(world.random.pick([0, 3_000, 20_000]));
    if (fault === 'throws') await this.expectToCatchUp('the merge has a bug');
    machine.clockAheadMs = 0;
    this.#merges[index] = 'works';
    if (fault === 'restart' || fault === 'leave beside a crash') await this.start(index);
    await world.run(machine.blockedUntilMs - world.nowMs);
    await this.expectToCatchUp();
  }

  /** @param cause A process that has reported it may stay behind. */
  async expectToCatchUp(cause?: string): Promise<void> {
    const isExcused = (index: number): boolean =>
      cause !== undefined && this.#reports[index]!.some((reason) => reason.includes(cause));
    const lacking = (): string[] =>
      this.#maps.flatMap((map, index) =>
        [...this.#saved]
          .filter(([key, value]) => map.get(key) !== value && !isExcused(index))
          .map(([key]) => `${index} lacks ${key}`),
      );
    for (let waited = 0; lacking().length > 0 && waited < catchUpMs; waited += 500) await this.world.run(500);
    expect(lacking()).toEqual([]);
  }
}

test.each(seeds(...range(Number(process.env['MAP_SEEDS'] ?? 8))))(
  'after a wrong clock, a restart, or a merge that blocks or throws, each process catches up or names the cause: seed %i',
  async (seed) => {
    const trial = new Trial(seed);
    const { random } = trial.world;
    for (const index of range(3)) await trial.start(index);
    for (let round = 0; round < 5; round++) {
      for (let writes = 0; writes < 3; writes++) await trial.write(random.below(3));
      await trial.expectToCatchUp();
      await trial.misbehave(random.below(3));
    }
  },
);
