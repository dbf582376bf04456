/** Whole shared maps in virtual time: on disks that lose what is not synced, and a network that delays, loses and splits. */
import type { SharedMapOptions, SwimCarrier } from '@engram/gossip';
import { after, ManualClock, msBetween, Random, type Clock } from '@engram/kernel';
import { createHost, type MapDisk } from '@engram/kernel/internal/node';

type Handler = Parameters<SwimCarrier['handle']>[0];

const requestMs = 10_000;

interface Machine {
  readonly files: Map<string, { text: string; synced: number }>;
  handlers: Map<string, Handler>;
  /** Rises with each crash, which ends all timers. */
  life: number;
  isCutOff: boolean;
  /** Only machines on the same side reach each other. */
  side: number;
  clockAheadMs: number;
  /** Until then its event loop is blocked: timers and requests wait. */
  blockedUntilMs: number;
  syncMsMax: number;
}

const withoutField = (bytes: Uint8Array, name: string): Uint8Array =>
  Buffer.from(Buffer.from(bytes).toString('latin1').replace(`"${name}":`, `"${name.toUpperCase()}":`), 'latin1');

export class World {
  readonly random: Random;
  readonly machines: readonly Machine[];
  lossRate = 0;
  /** Each direction takes half of it, and up to 15 ms more, so that messages overtake each other. */
  roundTripMs = 0;
  /** No offer says which question it answers, so its clock cannot be used, and each process goes by its own. */
  hidesClocks = false;
  /** The process whose offers have no clock, like those of a release before 0.9.0. */
  olderProcess: number | undefined;
  /** Holds single messages back, so that later ones overtake them. */
  delayMsOf: ((to: number, bytes: Uint8Array, from: number) => number) | undefined;
  sentMessages = 0;
  sentBytes = 0;
  writtenBytes = 0;
  readonly #clock = new ManualClock();
  readonly #start = this.#clock.now();
  #hasRun = false;

  constructor(seed: number, count: number) {
    this.random = Random.fromSeed(seed);
    this.machines = Array.from({ length: count }, () => ({
      files: new Map(),
      handlers: new Map(),
      life: 0,
      isCutOff: false,
      side: 0,
      clockAheadMs: 0,
      blockedUntilMs: 0,
      syncMsMax: 100,
    }));
  }

  get nowMs(): number {
    return msBetween(this.#start, this.#clock.now());
  }

  async run(ms: number): Promise<void> {
    this.#hasRun = true;
    for (let left = ms; left > 0; left -= 5) {
      if (this.#hasRun) await new Promise(setImmediate);
      this.#hasRun = false;
      this.#clock.advance(5);
    }
  }

  async settle<Result>(promise: Promise<Result>): Promise<Result> {
    let isDone = false;
    void Promise.allSettled([promise]).then(() => (isDone = true));
    while (!isDone) await this.run(20);
    return promise;
  }

  /** Any part of what is not synced may be lost. */
  crash(index: number): void {
    const machine = this.machines[index]!;
    machine.life += 1;
    machine.handlers = new Map();
    machine.blockedUntilMs = 0;
    for (const file of machine.files.values()) {
      file.synced += this.random.below(file.text.length - file.synced + 1);
      file.text = file.text.slice(0, file.synced);
    }
  }

  /** Copies the files of a machine. The returned function crashes it, and puts the copy back. */
  snapshot(index: number): () => void {
    const { files } = this.machines[index]!;
    const copy = structuredClone(files);
    return () => {
      this.crash(index);
      files.clear();
      for (const [path, { text }] of copy) files.set(path, { text, synced: text.length });
    };
  }

  /** A crash that also takes synced lines. */
  loseTail(index: number): void {
    this.crash(index);
    for (const file of this.machines[index]!.files.values()) {
      file.synced = Math.max(file.text.indexOf('\n') + 1, this.random.below(file.text.length + 1));
      file.text = file.text.slice(0, file.synced);
    }
  }

  /** A crash after which the files are gone, end within their header, or have one wrong bit. */
  damage(index: number, how: 'deleted' | 'cut' | 'corrupted'): void {
    this.crash(index);
    const { files } = this.machines[index]!;
    if (how === 'deleted') files.clear();
    for (const [path, { text: whole }] of files) {
      if (whole === '') continue;
      const at = this.random.below(how === 'cut' ? 16 : whole.length);
      const wrong = String.fromCharCode(whole.charCodeAt(at) ^ (1 << this.random.below(7)));
      const text = whole.slice(0, at) + (how === 'cut' ? '' : wrong + whole.slice(at + 1));
      files.set(path, { text, synced: text.length });
    }
  }

  /** What `openSharedMap` needs to run on a machine, until its next crash. */
  optionsOf(index: number): SharedMapOptions {
    const machine = this.machines[index]!;
    const { life, handlers } = machine;
    const clock: Clock = {
      now: () => this.#clock.now(),
      schedule: (at, run) => {
        const fire = (): void => {
          this.#hasRun = true;
          if (machine.life !== life) return;
          if (machine.blockedUntilMs <= this.nowMs) run();
          else cancel = after(this.#clock, machine.blockedUntilMs - this.nowMs, fire);
        };
        let cancel = this.#clock.schedule(at, fire);
        return () => cancel();
      },
      soon: (run) => void clock.schedule(clock.now(), run),
    };
    const wait = (msMax: number): Promise<void> =>
      new Promise((resolve) => after(clock, this.random.below(msMax + 1), resolve));
    const parts = {
      clock,
      backgroundClock: clock,
      wallClockMs: () => 1_800_000_000_000 + this.nowMs + machine.clockAheadMs,
      newRandom: () => Random.fromSeed(this.random.uint32()),
      nextTurn: () => wait(0),
      mapDisk: this.#diskOf(machine, wait),
    };
    const travel = async (other: Machine): Promise<void> => {
      if (this.roundTripMs > 0) await new Promise<void>((resolve) => after(clock, this.roundTripMs / 2, resolve));
      await wait(15);
      const blockedMs = other.blockedUntilMs - this.nowMs;
      if (blockedMs > 0) await new Promise<void>((resolve) => after(clock, Math.min(blockedMs, requestMs), resolve));
      if (blockedMs > requestMs) throw Object.assign(new Error('blocked'), { code: 'deadline_exceeded' });
      if (machine.side !== other.side) throw new Error('split');
      if (machine.isCutOff || other.isCutOff || this.random.chance(this.lossRate)) throw new Error('lost');
    };
    const swim: SwimCarrier = {
      name: `${index}`,
      address: `${index}`,
      members: { reachable: this.machines.map((_, at) => ({ name: `${at}` })) },
      on: () => () => undefined,
      handle(handler, { topic }) {
        handlers.set(topic, handler);
        return () => handlers.delete(topic);
      },
      request: async (name, bytes, { topic }) => {
        const other = this.machines[Number(name)]!;
        this.sentMessages += 1;
        this.sentBytes += bytes.length;
        const delayMs = this.delayMsOf?.(Number(name), bytes, index) ?? 0;
        if (delayMs > 0) await new Promise<void>((resolve) => after(clock, delayMs, resolve));
        await travel(other);
        const handler = other.handlers.get(topic);
        if (!handler) throw new Error('not open');
        const offered = index === this.olderProcess ? withoutField(bytes, 'clock') : bytes;
        const handled = handler(this.hidesClocks ? withoutField(offered, 'askedAt') : offered, { from: swim.name });
        let answer: Uint8Array | undefined;
        let isHandled = false;
        void Promise.allSettled([handled]).then(([result]) => {
          isHandled = true;
          if (result.status === 'fulfilled') answer = result.value ?? new Uint8Array();
        });
        await travel(other);
        // A handler that waits for its turn has none if its process has crashed.
        while (!isHandled && other.handlers.get(topic) === handler) await wait(5);
        if (!answer) throw new Error('no answer');
        return answer;
      },
    };
    const host = createHost(parts, { random: () => this.random.float(), randomUUID: () => `${this.random.uint32()}` });
    return { swim, host, directory: 'data' };
  }

  #diskOf(machine: Machine, wait: (msMax: number) => Promise<void>): MapDisk {
    const { files } = machine;
    return {
      resolve: (path) => path,
      createDirectory: () => wait(0),
      syncDirectory: () => wait(0),
      lock: async () => () => wait(0),
      remove: async (path) => void files.delete(path),
      async read(path) {
        if (!files.has(path)) throw Object.assign(new Error(path), { code: 'ENOENT' });
        return Buffer.from(files.get(path)!.text);
      },
      async replace(from, to) {
        await wait(5);
        files.set(to, files.get(from)!);
        files.delete(from);
      },
      open: async (path, flags) => {
        await wait(0);
        if (flags === 'w') files.set(path, { text: '', synced: 0 });
        const file = files.get(path)!;
        return {
          appendFile: async (data) => {
            await wait(5);
            file.text += data as string;
            this.writtenBytes += data.length;
          },
          datasync: () => wait(machine.syncMsMax).then(() => void (file.synced = file.text.length)),
          close: () => wait(0),
        };
      },
    };
  }
}
