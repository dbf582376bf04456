import { after, Driver } from '@engram/kernel';
import { SimWorld, type SimEnv } from '@engram/kernel/sim';
import { neighboursOf } from '../src/core/holders.js';
import { MapCore, type MapEffect, type MapEvent } from '../src/core/map-core.js';
import { MapRecords } from '../src/core/map-records.js';
import { codecOf } from '../src/node/value-codec.js';
import { receivedEvent } from './received-event.js';

export interface MapWorldOptions {
  readonly seed: number;
  readonly nodes: number;
  /** The peer list of a process. Without it all know each other, as over swim. */
  readonly peersOf?: (index: number) => readonly number[];
  readonly merge?: (a: number, b: number) => number;
}

interface MapProcess {
  readonly records: MapRecords<number>;
  readonly core: MapCore;
  readonly driver: Driver<MapEvent, MapEffect>;
  set(key: string, value: number): void;
}

/** The first byte of a datagram. The second one numbers the pushes to a peer. */
const [comparison, push, confirmation] = [0, 1, 2];
const pushTimeoutMs = 200;

/** Shared maps of numbers over simulated datagrams, whose first comparisons are over. */
export class MapWorld {
  readonly world: SimWorld;
  readonly processes: readonly MapProcess[];
  /** Whether a message is lost. */
  loses: (from: number, to: number) => boolean = () => false;
  /** How long a message of a comparison waits before it leaves. */
  delayMsOf: (bytes: Uint8Array) => number = () => 0;
  /** A confirmation is the response to its push, and is not counted. */
  pushes = 0;
  pushBytesMax = 0;
  /** Who has found whom equal. */
  readonly equal = new Set<string>();

  constructor(options: MapWorldOptions) {
    this.world = new SimWorld({ seed: options.seed });
    this.processes = Array.from(
      { length: options.nodes },
      (_, index) => this.world.addNode(`n${index}`, (env) => this.#start(env, index, options)).process!,
    );
    this.world.runFor(500);
  }

  /** Lets time pass until these processes have the value, and returns the milliseconds. Infinity after `mostMs`. */
  msUntilAllHave(key: string, value: number, mostMs = 1_000, processes = this.processes): number {
    for (let ms = 0; ms <= mostMs; ms++, this.world.runFor(1))
      if (processes.every(({ records }) => records.value(key) === value)) return ms;
    return Infinity;
  }

  #start(env: Required<SimEnv>, index: number, { nodes, peersOf, merge = Math.max }: MapWorldOptions): MapProcess {
    const records = new MapRecords(codecOf<number>(merge));
    const core = new MapCore(env.id, records, env.random.fork('map'));
    const inFlight = new Map<string, { readonly number: number; readonly cancel: () => void }>();
    let sent = 0;
    const send = (to: string, kind: number, number: number, bytes: Uint8Array = new Uint8Array()): void => {
      if (!this.loses(index, Number(to.slice(1))))
        env.datagrams.send(`${to}:7946`, Buffer.concat([Uint8Array.of(kind, number), bytes]));
    };
    const pushed = (to: string, isDelivered: boolean): void => {
      inFlight.get(to)?.cancel();
      inFlight.delete(to);
      driver.dispatch({ kind: 'pushed', to, isDelivered });
    };
    const driver: Driver<MapEvent, MapEffect> = new Driver(core, env.clock, (effect) => {
      if (effect.kind === 'await-turn') env.clock.soon(() => driver.dispatch({ kind: 'turn-ended' }));
      if (effect.kind === 'send') {
        const [delayMs, leave] = [this.delayMsOf(effect.bytes), () => send(effect.to, comparison, 0, effect.bytes)];
        if (delayMs > 0) after(env.clock, delayMs, leave);
        else leave();
      }
      if (effect.kind === 'equal') this.equal.add(`${env.id} ${effect.peer}`);
      if (effect.kind !== 'push') return;
      const number = sent++ % 256;
      this.pushes += 1;
      this.pushBytesMax = Math.max(this.pushBytesMax, effect.bytes.length);
      inFlight.set(effect.to, { number, cancel: after(env.clock, pushTimeoutMs, () => pushed(effect.to, false)) });
      send(effect.to, push, number, effect.bytes);
    });
    env.datagrams.onReceive((address, bytes) => {
      const from = address.split(':')[0]!;
      if (bytes[0] !== confirmation) driver.dispatch(receivedEvent(from, bytes.subarray(2)));
      else if (inFlight.get(from)?.number === bytes[1]) pushed(from, true);
      if (bytes[0] === push) send(from, confirmation, bytes[1]!);
    });
    const peers = (peersOf?.(index) ?? Array.from({ length: nodes }, (_, other) => other))
      .filter((other) => other !== index)
      .map((other) => `n${other}`);
    const compared = peersOf ? peers : neighboursOf(env.id, peers);
    // When all processes have started.
    after(env.clock, 1, () => driver.dispatch({ kind: 'peers', peers, compared }));
    return {
      records,
      core,
      driver,
      set: (key, value) => {
        records.set(key, value);
        driver.dispatch({ kind: 'written', changes: records.takeChanges() });
      },
    };
  }
}

/** Peer lists for `nodes` processes. */
export const peerLists = (nodes: number) =>
  ({
    'all know all': undefined,
    'each knows four': (index) => [1, 7, 19, 42].map((distance) => (index + distance) % nodes),
    'each knows only the first': () => [0],
    'each knows only the one before': (index) => (index === 0 ? [] : [index - 1]),
  }) satisfies Record<string, MapWorldOptions['peersOf']>;
