import { Driver, plusMs, type ClusterId, type NodeId } from '@engram/kernel';
import { framed, FrameReader } from '@engram/kernel/internal/node';
import type { SimEnv, SimStream, StreamHandlers } from '@engram/kernel/sim';
import type { SimProcess } from '@engram/kernel/internal/core';
import { SwimCore, type Address, type SwimEffect, type SwimEvent, type SwimOptions } from '../core/index.js';
import { EventLoopStalls } from '../node/membership/event-loop-stalls.js';
import type { BugHooks } from './bug-hooks.js';
import { noLoopDelay, storedGeneration, storeGeneration, turnMs } from './simulated-machine.js';

/** An effect of a core, after it was performed. */
export interface SeenEffect {
  /** Virtual time. */
  readonly atMs: number;
  readonly node: string;
  /** 1 until the first restart. */
  readonly life: number;
  readonly effect: SwimEffect;
}

export interface ProcessSettings {
  readonly cluster: ClusterId;
  readonly id: NodeId;
  readonly clusterId: string | undefined;
  readonly swim: SwimOptions;
  readonly metadata: Uint8Array | undefined;
  /** Called at each start. */
  readonly seeds: () => readonly Address[];
  readonly sabotage: BugHooks | undefined;
  /** Called with every effect except those that only carry bytes. */
  readonly onEffect: (effect: SwimEffect, life: number) => void;
}

const carryingBytes: ReadonlySet<SwimEffect['kind']> = new Set([
  'send-datagram',
  'open-stream',
  'send-stream',
  'close-stream',
]);

/** One process of a simulated member: the production core and driver with simulated sockets, clock and disk. */
export class SimulatedProcess implements SimProcess {
  readonly core: SwimCore;
  /** The generation at the start of this process. The core may have raised its own since. */
  readonly generationAtStart: number;
  readonly #driver: Driver<SwimEvent, SwimEffect>;
  readonly #stalls: EventLoopStalls;
  /** Number of datagrams and stream chunks received so far. */
  #received = 0;
  readonly #env: SimEnv;
  readonly #settings: ProcessSettings;
  readonly #streams = new Map<number, SimStream>();
  readonly #connecting = new Set<number>();
  #nextInbound = -1;
  /** Request ids of the process itself are negative. Tests should use positive ones. */
  #nextRequest = -1;

  constructor(env: SimEnv, settings: ProcessSettings) {
    this.#env = env;
    this.#settings = settings;
    const { cluster, id, swim, metadata } = settings;
    this.generationAtStart = this.#nextGeneration();
    const clusterId = this.#clusterId();
    const self = {
      cluster,
      ...(clusterId !== undefined && { clusterId }),
      id,
      address: env.address as Address,
      generation: this.generationAtStart,
      ...(metadata && { metadata }),
    };
    this.core = new SwimCore(self, env.random.fork('swim'), swim);
    this.#stalls = new EventLoopStalls(env.clock, {
      stallMs: this.core.options.stallMs,
      received: () => this.#received,
      onStalled: (ms) => this.dispatch({ kind: 'loop-stalled', ms }),
      onDrained: () => this.dispatch({ kind: 'inbound-drained' }),
      loopDelay: noLoopDelay,
      afterPoll: (run) => void env.clock.schedule(plusMs(env.clock.now(), turnMs), run),
    });
    this.#driver = new Driver(this.core, this.#stalls.clock, (effect) => this.#perform(effect));
    env.datagrams.onReceive((from, bytes) =>
      this.#receive({ kind: 'datagram-received', from: from as Address, bytes }),
    );
    env.streams.onAccept((stream, from) => this.#accept(stream, from as Address));
    this.dispatch({ kind: 'seeds-resolved', addresses: settings.seeds() });
    this.dispatch({ kind: 'join', request: this.#nextRequest-- });
  }

  dispatch(event: SwimEvent): void {
    const { sabotage } = this.#settings;
    const heard = sabotage?.event ? sabotage.event(event, this.core) : event;
    if (heard) this.#driver.dispatch(heard);
  }

  #receive(event: SwimEvent): void {
    this.#received++;
    this.#stalls.beforeInput();
    this.dispatch(event);
  }

  /** Leaves the cluster and then exits, as on SIGTERM. */
  stop(): void {
    this.dispatch({ kind: 'leave', request: this.#nextRequest-- });
  }

  #perform(effect: SwimEffect): void {
    const { sabotage } = this.#settings;
    if (!sabotage) return this.#performAsTold(effect);
    for (const done of sabotage.effect ? sabotage.effect(effect, this.core) : [effect]) this.#performAsTold(done);
    sabotage.afterwards?.(effect, (event) => this.#driver.dispatch(event));
  }

  #performAsTold(effect: SwimEffect): void {
    this.#note(effect);
    switch (effect.kind) {
      case 'send-datagram':
        return this.#env.datagrams.send(effect.to, effect.bytes);
      case 'open-stream':
        return this.#open(effect.stream, effect.to, effect.bytes);
      case 'send-stream':
        return void this.#streams.get(effect.stream)?.write(framed([effect.bytes]));
      case 'close-stream':
        return this.#close(effect.stream);
      case 'persist-generation':
        return storeGeneration(this.#env, effect.generation);
      case 'cluster-id-learned':
        return this.#persistClusterId(effect.clusterId);
      case 'resolve-seeds':
        return this.dispatch({ kind: 'seeds-resolved', addresses: this.#settings.seeds() });
      case 'leave-finished':
        return effect.request < 0 ? this.#env.exit('has left') : undefined;
      default:
        return;
    }
  }

  #note(effect: SwimEffect): void {
    if (carryingBytes.has(effect.kind)) return;
    const line = lineOf(effect);
    if (line) this.#env.trace(effect.kind, ...line);
    this.#settings.onEffect(effect, this.#env.bootNumber);
  }

  // ── The generation: persisted before the core exists, as in production ────────────────────────────────────────────

  #nextGeneration(): number {
    const persisted = storedGeneration(this.#env);
    const generation =
      this.#settings.sabotage?.generation?.(persisted) ??
      Math.max(Math.floor(this.#env.wallClockMs() / 1_000), (persisted ?? 0) + 1);
    storeGeneration(this.#env, generation);
    return generation;
  }

  /** The cluster id that an earlier process stored, or the configured one. */
  #clusterId(): string | undefined {
    const stored = this.#env.storage.get('cluster-id');
    return stored ? String.fromCharCode(...stored) : this.#settings.clusterId;
  }

  #persistClusterId(clusterId: string): void {
    this.#env.storage.set(
      'cluster-id',
      Uint8Array.from(clusterId, (character) => character.charCodeAt(0)),
    );
    this.#env.storage.sync();
  }

  // ── Streams: whole frames, each behind its length ────────────────────────────────────────────────────────────────

  #accept(stream: SimStream, from: Address): StreamHandlers {
    const id = this.#nextInbound--;
    this.#streams.set(id, stream);
    return this.#handlers(id, from);
  }

  #open(id: number, to: Address, bytes: Uint8Array): void {
    const stream = this.#env.streams.connect(to, this.#handlers(id, to));
    this.#streams.set(id, stream);
    this.#connecting.add(id);
    stream.write(framed([bytes]));
  }

  #close(id: number): void {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    if (this.#connecting.delete(id)) stream?.reset();
    else stream?.end();
  }

  #handlers(id: number, from: Address): StreamHandlers {
    const reader = new FrameReader();
    const bytesMax = this.core.options.streamBytesMax;
    return {
      onOpen: () => this.#connecting.delete(id),
      onData: (bytes) => {
        reader.push(bytes);
        for (let frame = reader.next(bytesMax); frame; frame = reader.next(bytesMax)) {
          if (frame === 'too-large') return this.#over(id, 'a frame over the limit');
          this.#receive({ kind: 'stream-received', stream: id, from, bytes: new Uint8Array(frame) });
        }
      },
      onEnd: () => this.#over(id, 'ended by the other side'),
      onClosed: (why) => this.#over(id, why),
    };
  }

  #over(id: number, reason: string): void {
    if (!this.#streams.has(id)) return;
    this.#close(id);
    this.dispatch({ kind: 'stream-closed', stream: id, reason });
  }
}

/** The details of an effect in the transcript. Undefined for effects that are frequent and uninteresting. */
function lineOf(effect: SwimEffect): readonly (string | number)[] | undefined {
  switch (effect.kind) {
    case 'member-joined':
    case 'member-restarted':
    case 'member-suspect':
    case 'member-recovered':
    case 'member-dead':
    case 'member-left':
    case 'member-updated':
    case 'member-forgotten':
      return [effect.member.id, `generation ${effect.member.generation}`, `incarnation ${effect.member.incarnation}`];
    case 'refuted':
      return [`incarnation ${effect.incarnation}`, `accused by ${effect.by ?? 'nobody known'}`];
    case 'health-changed':
      return [effect.score];
    case 'cluster-id-learned':
      return [effect.clusterId];
    case 'superseded':
      return [effect.address, `generation ${effect.generation}`];
    case 'join-finished':
      return [`contacted ${effect.contacted.length}`, `failed ${effect.failed.length}`];
    case 'leave-finished':
      return [`confirmed by ${effect.confirmed}`];
    case 'probe-finished':
      return effect.outcome === 'failed' ? [effect.member, 'failed'] : undefined;
    case 'rejected':
      return [effect.reason, `from ${effect.from}`];
    case 'isolated':
    case 'rejoined':
      return [];
    default:
      return undefined;
  }
}
