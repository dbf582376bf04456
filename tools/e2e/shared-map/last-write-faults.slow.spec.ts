/**
 * Flags, presence and a blocklist in a map without a merge, under rollouts, kills, splits, old directories and clocks that differ
 * by a minute. `MAP_SEEDS=500` runs more seeds.
 */
import { expect, test } from 'vitest';
import { seeds } from '../../testing/test-tier.js';
import { LastWriteModel, type Write } from './last-write-model.js';
import { openForgetful, type ForgetfulMap } from './open-forgetful.js';
import { World } from './world.js';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const processCount = 4;
const briefMs = 5_000;
/** The time in which the tied keys of a dead process must go, and those of a living one return. */
const presenceMs = 15_000;

interface Process extends ForgetfulMap {
  /** The content according to the event `change`. */
  readonly mirror: Map<string, number>;
  /** By key, the latest write that it has made or shown. */
  readonly seen: Map<string, Write>;
  readonly users: Set<string>;
  readonly writes: Write[];
}

class Trial {
  readonly world: World;
  readonly #model: LastWriteModel;
  readonly #options: { readonly overSwim: boolean; readonly hasDirectory: boolean };
  readonly #skewMs: number;
  readonly #processes: Process[] = [];
  readonly #snapshots: (() => void)[][];
  /** The machines that may have lost content since all were equal. */
  readonly #emptied = new Set<number>();
  readonly #faults: string[] = [];

  constructor(seed: number) {
    this.world = new World(seed, processCount);
    this.#options = { overSwim: seed % 2 === 0, hasDirectory: seed % 4 < 2 };
    this.#skewMs = seed % 3 === 0 ? 0 : 60_000;
    this.#model = new LastWriteModel(this.#skewMs);
    for (const machine of this.world.machines) machine.clockAheadMs = this.world.random.pick([0, this.#skewMs]);
    this.#snapshots = range(processCount).map(() => []);
  }

  async start(index: number): Promise<void> {
    const opened = await openForgetful(this.world, index, this.#options);
    const process: Process = { ...opened, mirror: new Map(opened.map), seen: new Map(), users: new Set(), writes: [] };
    this.#processes[index] = process;
    opened.map.on('change', ({ key, value, previous }) => {
      if (process.mirror.get(key) !== previous) this.#faults.push(`${index} got a wrong previous value of ${key}`);
      if (value === undefined) process.mirror.delete(key);
      else process.mirror.set(key, value);
      if (value === undefined && key.startsWith('setting')) this.#faults.push(`${key} vanished at ${index}`);
    });
    opened.map.on('peer-reported', ({ reason }) => {
      if (this.#skewMs === 0 || !reason.includes('its clock')) this.#faults.push(reason);
    });
  }

  write(index: number): void {
    const { random } = this.world;
    const process = this.#processes[index]!;
    const kind = random.pick(['setting', 'flag', 'flag', 'address', 'address']);
    // The keys in use move on, so that the tombstones of the earlier ones are dropped.
    const key = `${kind} ${Math.floor(this.#model.writes.length / 12) + random.below(2)}`;
    const isDelete = kind !== 'setting' && random.chance(0.4);
    const ttlMs = kind === 'address' ? random.pick([briefMs, 86_400_000]) : undefined;
    const shown = this.#model.writes[process.map.get(key) ?? -1];
    const seen = [shown, process.seen.get(key)].filter((write) => write !== undefined);
    const write = this.#model.add({ key, removes: isDelete || ttlMs === briefMs, atMs: this.world.nowMs, seen });
    if (isDelete) process.map.delete(key);
    else process.map.set(key, write.id, { ttlMs });
    expect(process.map.get(key)).toBe(isDelete ? undefined : write.id);
    process.seen.set(key, write);
    process.writes.push(write);
    if (this.#options.hasDirectory) void process.map.saved().then(() => (write.isDurable = true));
  }

  /** A user leaves one process, connects to one, or does both at once. */
  moveUser(index: number): void {
    const { random } = this.world;
    const user = `user ${random.below(6)}`;
    const leave = (): void => {
      const left = this.#processes.find(({ users }) => users.delete(user));
      left?.map.delete(user);
    };
    const order = random.pick(['leaves', 'leaves first', 'leaves last', 'stays']);
    if (order === 'leaves' || order === 'leaves first') leave();
    if (order === 'leaves') return;
    const process = this.#processes[index]!;
    process.map.set(user, -1 - index, { tied: true });
    process.users.add(user);
    if (order === 'leaves last') leave();
  }

  snapshot(index: number): void {
    this.#snapshots[index]!.push(this.world.snapshot(index));
  }

  split(): void {
    const { random, machines } = this.world;
    for (const machine of machines) machine.side = random.below(2);
    this.world.lossRate = random.pick([0, 0, 0.2]);
  }

  async kill(index: number): Promise<void> {
    // Without a directory, one process must keep what all had.
    if (!this.#options.hasDirectory && this.#emptied.add(index).size === processCount) await this.converge();
    this.#emptied.add(index);
    this.world.crash(index);
    await this.world.run(this.world.random.pick([0, 500, 20_000]));
    await this.start(index);
  }

  /** Replaces every process, one after the other, each right after a write. */
  async rollOut(): Promise<void> {
    await this.converge();
    for (const index of range(processCount)) {
      this.write(index);
      const { map, writes } = this.#processes[index]!;
      await this.world.settle(map.close());
      for (const write of writes) write.isDurable = true;
      this.world.crash(index);
      await this.start(index);
    }
  }

  /** What only one disk has cannot outlast that disk, so the peers get everything first. */
  async restoreOldDirectory(index: number): Promise<void> {
    if (!this.#options.hasDirectory || this.#snapshots[index]!.length === 0) return;
    await this.converge();
    await this.world.run(200);
    this.world.random.pick(this.#snapshots[index]!)();
    await this.start(index);
    this.#model.check(this.#processes[index]!.map);
    await this.world.settle(this.#processes[index]!.map.saved());
  }

  /** Heals the network, and checks every process once all have the same content. */
  async converge(): Promise<void> {
    const { world } = this;
    world.lossRate = 0;
    for (const machine of world.machines) machine.side = 0;
    await world.run(presenceMs);
    const lastBrief = this.#model.writes.findLast(({ key, removes }) => removes && key.startsWith('address'));
    if (lastBrief) await world.run(lastBrief.atMs + briefMs + this.#skewMs - world.nowMs);
    const contents = (): Set<string> => new Set(this.#processes.map(({ content }) => content()));
    for (let waited = 0; contents().size > 1 && waited < 300; waited++) await world.run(1_000);
    expect([...contents()]).toHaveLength(1);
    await world.run(50);
    const online = new Set(this.#processes.flatMap(({ users }) => [...users]));
    for (const { map, mirror } of this.#processes) {
      this.#model.check(map);
      expect(new Set([...map.keys()].filter((key) => key.startsWith('user')))).toEqual(online);
      expect(mirror).toEqual(new Map(map));
      expect(map.size).toBe(mirror.size);
    }
    expect(this.#faults).toEqual([]);
    for (const { writes } of this.#processes) for (const write of writes) write.isDurable = true;
    this.#emptied.clear();
  }
}

test.each(seeds(...range(Number(process.env['MAP_SEEDS'] ?? 12))))(
  'the later write wins, nothing deleted returns, and exactly the users of living processes are online: seed %i',
  async (seed) => {
    const trial = new Trial(seed);
    const { random } = trial.world;
    for (const index of range(processCount)) await trial.start(index);
    for (let step = 0; step < 60; step++) {
      const index = random.below(processCount);
      for (let writes = random.below(4); writes > 0; writes--) trial.write(random.below(processCount));
      trial.moveUser(index);
      await trial.world.run(random.pick([0, 0, 5, 20, 100, 1_000, 8_000]));
      if (random.chance(0.15)) trial.snapshot(index);
      if (random.chance(0.1)) trial.split();
      if (random.chance(0.08)) await trial.kill(index);
      if (random.chance(0.015)) await trial.rollOut();
      if (random.chance(0.04)) await trial.restoreOldDirectory(index);
    }
    await trial.converge();
  },
);
