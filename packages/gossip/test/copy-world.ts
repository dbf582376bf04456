import { after, Driver, ManualClock, msBetween, Random } from '@engram/kernel';
import type { Outcome } from '../src/core/contacts.js';
import type { HandoverResult } from '../src/core/handover.js';
import { MapCore, type MapEffect, type MapEvent } from '../src/core/map-core.js';
import { MapRecords } from '../src/core/map-records.js';
import type { OpeningResult } from '../src/core/opening.js';
import { codecOf } from '../src/node/value-codec.js';
import { receivedEvent } from './received-event.js';

/** A map of numbers in a `CopyWorld`. */
export interface Process {
  readonly records: MapRecords<number>;
  readonly core: MapCore;
  readonly driver: Driver<MapEvent, MapEffect>;
  /** With the number of keys at that moment. */
  opening?: OpeningResult & { readonly size: number; readonly atMs: number };
  handover?: HandoverResult & { readonly atMs: number };
  /** Until then it accepts connections, and handles nothing. */
  busyUntilMs: number;
  sentBytes: number;
  set(key: string, value: number): void;
}

interface StartOptions {
  readonly peers?: readonly string[];
  /** Those of another kind of map. */
  readonly records?: MapRecords<number>;
  /** What its file has. */
  readonly stored?: Iterable<readonly [key: string, value: number]>;
}

const requestMs = 10_000;

export const keysOf = (count: number, prefix = 'key'): [string, number][] =>
  Array.from({ length: count }, (_, at) => [`${prefix} ${at}`, 1]);

/** The cores of maps that open and close in virtual time, over links that report what became of each message. */
export class CopyWorld {
  readonly random: Random;
  readonly running = new Map<string, Process>();
  /** The share of messages whose connection breaks, before or after they are handled. */
  lossRate = 0;
  isCut: (from: string, to: string) => boolean = () => false;
  /** The time after which a balancer closes the connection of a request, if it does. */
  dropsAfterMs: () => number | undefined = () => undefined;
  readonly #clock = new ManualClock();
  readonly #start = this.#clock.now();
  /** By link, when its last message arrives. Messages do not overtake each other. */
  readonly #arrivals = new Map<string, number>();

  constructor(seed = 1) {
    this.random = Random.fromSeed(seed);
  }

  get nowMs(): number {
    return msBetween(this.#start, this.#clock.now());
  }

  run(ms: number): void {
    this.#clock.advance(ms);
  }

  /** Throws after two minutes. */
  until(holds: () => unknown, stepMs = 2): void {
    const endMs = this.nowMs + 120_000;
    while (!holds()) {
      if (this.nowMs > endMs) throw new Error(`${holds} never holds`);
      this.run(stepMs);
    }
  }

  every(ms: number, run: () => void): void {
    after(this.#clock, ms, () => {
      run();
      this.every(ms, run);
    });
  }

  start(
    name: string,
    { peers = [], stored = [], records = new MapRecords(codecOf<number>(Math.max)) }: StartOptions = {},
  ): Process {
    for (const [key, value] of stored) records.set(key, value);
    const core = new MapCore(name, records, Random.fromSeed(this.random.uint32()), { messageBytesMax: 2_000 });
    const driver = new Driver(core, this.#clock, (effect: MapEffect) => this.#perform(name, process, effect));
    const set = (key: string, value: number): void => {
      records.set(key, value);
      driver.dispatch({ kind: 'written', changes: records.takeChanges() });
    };
    const process: Process = { records, core, driver, set, busyUntilMs: 0, sentBytes: 0 };
    this.running.set(name, process);
    driver.dispatch({ kind: 'loaded', changes: records.takeChanges() });
    driver.dispatch({ kind: 'opening' });
    driver.dispatch({ kind: 'peers', peers, compared: peers });
    return process;
  }

  open(name: string, options?: StartOptions): Process {
    const process = this.start(name, options);
    this.until(() => process.opening);
    return process;
  }

  close(name: string): NonNullable<Process['handover']> {
    const process = this.running.get(name)!;
    process.driver.dispatch({ kind: 'closing' });
    this.until(() => process.handover);
    return process.handover!;
  }

  kill(name: string): void {
    this.running.get(name)?.driver.stop();
    this.running.delete(name);
  }

  #perform(name: string, process: Process, effect: MapEffect): void {
    const { driver, records } = process;
    switch (effect.kind) {
      case 'await-turn':
        return this.#clock.soon(() => driver.dispatch({ kind: 'turn-ended' }));
      case 'send':
        return this.#send(name, effect, () => undefined);
      case 'push':
        return this.#send(name, effect, (outcome) =>
          driver.dispatch({ kind: 'pushed', to: effect.to, isDelivered: outcome === 'delivered' }),
        );
      case 'call':
        return this.#send(name, effect, (outcome) => driver.dispatch({ ...effect, kind: 'called', outcome }));
      case 'opened':
      case 'not-opened':
        process.opening = { ...effect, size: records.size, atMs: this.nowMs };
        if (effect.kind === 'not-opened') this.kill(name);
        return;
      case 'handed-over':
        process.handover = { ...effect, atMs: this.nowMs };
        return this.kill(name);
      default:
    }
  }

  #send(from: string, { to, bytes }: { to: string; bytes: Uint8Array }, end: (outcome: Outcome) => void): void {
    const endAfter = (ms: number, outcome: Outcome): void => void after(this.#clock, ms, () => end(outcome));
    const receiver = this.running.get(to);
    const sender = this.running.get(from);
    if (!sender) return;
    sender.sentBytes += bytes.length;
    if (this.isCut(from, to)) return endAfter(2_000, 'unreachable');
    const dropMs = this.dropsAfterMs();
    if (dropMs !== undefined) return endAfter(dropMs, 'dropped');
    if (!receiver) {
      // A process that starts in the same instant gets the message.
      after(this.#clock, 1, () => (this.running.has(to) ? this.#send(from, { to, bytes }, end) : end('absent')));
      return;
    }
    if (receiver.busyUntilMs > this.nowMs + requestMs) return endAfter(requestMs, 'unanswered');
    const link = `${from} ${to}`;
    const atMs = Math.max(this.nowMs + 1 + this.random.below(3), receiver.busyUntilMs, this.#arrivals.get(link) ?? 0);
    this.#arrivals.set(link, atMs);
    after(this.#clock, atMs - this.nowMs, () => {
      if (receiver.driver.stopped || this.random.chance(this.lossRate)) return end('unanswered');
      receiver.driver.dispatch(receivedEvent(from, bytes));
      endAfter(1, this.random.chance(this.lossRate) ? 'unanswered' : 'delivered');
    });
  }
}
