import { plusMs } from '@engram/kernel';
import { framed, FrameReader } from '@engram/kernel/internal/node';
import type { SimEnv, SimStream, SimStreams, StreamHandlers } from '@engram/kernel/sim';
import type { Address, StreamId } from '../core/index.js';
import type { TransportOptions } from '../node/transport/bind-transports.js';
import type { SwimMachine } from '../node/create-swim.js';
import { addressOf, endpointOf } from '../node/transport/endpoint.js';
import type { LoopDelay } from '../node/membership/event-loop-stalls.js';
import type { Datagrams, Streams } from '../node/transport/sockets.js';

/** No measurement is needed: a stall of a simulated process always shows as a late wake. */
export const noLoopDelay: LoopDelay = { max: 0, enable: () => true, disable: () => true, reset: () => {} };
/** Time between two polls of the sockets while they are drained after a stall. */
export const turnMs = 0.1;

/**
 * The machine of a simulated node, for `createSwim`: `createSwim({ ..., clock: env.clock, machine:
 * simulatedMachine(env) })`. Its addresses are literals such as `10.0.0.1:7946`, and names need the option `lookup`. Packets
 * are not encrypted.
 *
 * @param streams Connections of the SWIM port.
 * @default all connections of the machine
 */
export function simulatedMachine(env: SimEnv, streams: SimStreams = env.streams): SwimMachine {
  return {
    random: env.random,
    randomBytes: (count) => Uint8Array.from({ length: count }, () => env.random.below(256)),
    wallClockMs: () => env.wallClockMs(),
    network: { outwardHost: async () => hostOf(env), has: (host) => host === hostOf(env) },
    bind: async (options) => ({ udp: datagramsOf(env, options), tcp: new SimulatedStreams(streams, options) }),
    generationFile: {
      async next(floor) {
        const generation = Math.max(floor, (storedGeneration(env) ?? 0) + 1);
        storeGeneration(env, generation);
        return generation;
      },
      raise: async (generation) => storeGeneration(env, generation),
    },
    files: {
      async read(path) {
        const stored = env.storage.get(path);
        return stored && new TextDecoder().decode(stored);
      },
      async write(path, text) {
        env.storage.set(path, new TextEncoder().encode(text));
        env.storage.sync();
      },
    },
    stalls: {
      loopDelay: noLoopDelay,
      afterPoll: (run) => void env.clock.schedule(plusMs(env.clock.now(), turnMs), run),
    },
  };
}

/** The generation of the latest start; undefined if this disk has none. */
export function storedGeneration(env: SimEnv): number | undefined {
  const stored = env.storage.get('epoch');
  return stored && new DataView(stored.slice().buffer).getFloat64(0);
}

export function storeGeneration(env: SimEnv, generation: number): void {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setFloat64(0, generation);
  env.storage.set('epoch', bytes);
  env.storage.sync();
}

function hostOf({ address }: SimEnv): string {
  return endpointOf(address as Address)?.host ?? '127.0.0.1';
}

function datagramsOf(env: SimEnv, { onDatagram }: TransportOptions): Datagrams {
  const counters = { packetsIn: 0, packetsOut: 0, bytesIn: 0, bytesOut: 0 };
  env.datagrams.onReceive((from, bytes) => {
    counters.packetsIn++;
    counters.bytesIn += bytes.length;
    onDatagram(from as Address, bytes);
  });
  return {
    port: endpointOf(env.address as Address)!.port,
    get received() {
      return counters.packetsIn;
    },
    reaches: (family) => family === 4,
    send(host, port, bytes) {
      counters.packetsOut++;
      counters.bytesOut += bytes.length;
      env.datagrams.send(addressOf(host, port), bytes);
    },
    countUnresolved: () => undefined,
    counters: () => ({ ...counters, sendErrors: {} }),
    close: async () => env.datagrams.onReceive(() => undefined),
  };
}

/** What does not fit into the buffer of a connection is written in pieces of this size. */
const pieceBytes = 16_384;

/** Whole frames over simulated connections, each preceded by its length, as `TcpTransport` sends them without keys. */
class SimulatedStreams implements Streams {
  readonly #streams: SimStreams;
  readonly #options: TransportOptions;
  readonly #open = new Map<StreamId, SimStream>();
  readonly #connecting = new Set<StreamId>();
  /** What waits for room in the buffer of a connection. */
  readonly #unsent = new Map<StreamId, { readonly stream: SimStream; readonly frames: Uint8Array[] }>();
  readonly #counters = { streamsIn: 0, streamsOut: 0, bytesIn: 0, bytesOut: 0 };
  #nextInbound: StreamId = -1;

  constructor(streams: SimStreams, options: TransportOptions) {
    this.#streams = streams;
    this.#options = options;
    streams.onAccept((stream, from) => {
      this.#counters.streamsIn++;
      const id = this.#nextInbound--;
      this.#open.set(id, stream);
      return this.#handlers(id, from as Address);
    });
  }

  get received(): number {
    return this.#counters.bytesIn;
  }

  open(id: StreamId, to: Address, host: string, port: number, frame: Uint8Array): void {
    this.#counters.streamsOut++;
    this.#connecting.add(id);
    this.#open.set(id, this.#streams.connect(addressOf(host, port), this.#handlers(id, to)));
    this.send(id, frame);
  }

  send(id: StreamId, frame: Uint8Array): void {
    const bytes = framed([frame]);
    const stream = this.#open.get(id);
    if (!stream) return;
    this.#counters.bytesOut += bytes.length;
    const unsent = this.#unsent.get(id);
    if (unsent) unsent.frames.push(bytes);
    else if (!stream.write(bytes)) {
      this.#unsent.set(id, { stream, frames: [bytes] });
      this.#flush(id);
    }
  }

  /** Like `TcpTransport`, it gives up a connection that is not established, whose frame would else arrive minutes later. */
  end(id: StreamId): void {
    const stream = this.#open.get(id);
    this.#open.delete(id);
    if (this.#connecting.delete(id)) {
      this.#unsent.delete(id);
      stream?.reset();
    } else if (!this.#unsent.has(id)) stream?.end();
  }

  counters() {
    return { ...this.#counters, open: this.#open.size };
  }

  async close(): Promise<void> {
    for (const stream of this.#open.values()) stream.reset();
    this.#open.clear();
  }

  #flush(id: StreamId): void {
    const unsent = this.#unsent.get(id);
    if (!unsent) return;
    const { stream, frames } = unsent;
    for (let bytes = frames[0]; bytes; bytes = frames[0]) {
      if (!stream.write(bytes.subarray(0, pieceBytes))) return;
      if (bytes.length > pieceBytes) frames[0] = bytes.subarray(pieceBytes);
      else frames.shift();
    }
    this.#unsent.delete(id);
    if (!this.#open.has(id)) stream.end();
  }

  #handlers(id: StreamId, from: Address): StreamHandlers {
    const reader = new FrameReader();
    const bytesMax = this.#options.frameBytesMax;
    return {
      onOpen: () => this.#connecting.delete(id),
      onData: (bytes) => {
        this.#counters.bytesIn += bytes.length;
        reader.push(bytes);
        // The receiver of a frame may close the stream.
        for (let frame = reader.next(bytesMax); frame && this.#open.has(id); frame = reader.next(bytesMax)) {
          if (frame === 'too-large') return this.#over(id, 'a frame over the limit');
          this.#options.onFrame(id, from, new Uint8Array(frame));
        }
      },
      onDrain: () => this.#flush(id),
      onEnd: () => this.#over(id, 'ended by the other side'),
      onClosed: (why) => this.#over(id, why),
    };
  }

  #over(id: StreamId, reason: string): void {
    const unsent = this.#unsent.get(id);
    this.#unsent.delete(id);
    if (!this.#open.has(id)) return unsent?.stream.end();
    this.end(id);
    this.#options.onClosed(id, reason);
  }
}
