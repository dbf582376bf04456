import { Agent, createServer, request, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  checkOptions,
  describeValue,
  Driver,
  EngramError,
  frozenJson,
  msBetween,
  OptionsError,
  type Instant,
} from '@engram/kernel';
import { backgroundClock, systemRandom } from '@engram/kernel/node';
import { GossipCore, type GossipEffect, type GossipEvent, type GossipOptions } from '../core/index.js';
import { sealOf, unsealed, type Seal } from './message-seal.js';

/** Where a shared map listens, and with whom it is kept equal. */
export interface SharedMapOptions extends GossipOptions {
  /** Only maps with the same name are kept equal. @default 'map' */
  readonly name?: string;
  /** `host:port` for the other processes. Port 0 takes any free port. @default '127.0.0.1:0' */
  readonly listen?: string;
  /** `host:port` of other processes. It may contain the own address. Two processes that reach each other indirectly are kept equal, too. @default [] */
  readonly peers?: readonly string[];
  /** 32 random bytes in base64. Messages are encrypted with it, and those without it are refused. @default none */
  readonly key?: string;
  /** Allows listening beyond loopback without a key. Every process that reaches the port can then write. @default false */
  readonly allowUnauthenticated?: boolean;
}

/** What a shared map reports. */
export interface SharedMapEvents {
  /** Other processes have changed these keys. */
  readonly received: { readonly keys: readonly string[]; readonly from: string };
  /** This map and that of the peer have the same content. */
  readonly equal: { readonly peer: string };
  /**
   * A peer cannot be kept equal: it has another key or name, sends what cannot be read, or a merge gives different results in
   * both processes. Each reason is reported once a minute at most.
   */
  readonly 'peer-reported': { readonly peer: string; readonly reason: string };
}

/** A map that is kept equal in several processes. Reads and writes are local, and need no other process. */
export interface SharedMap<Value> extends AsyncDisposable, Iterable<readonly [key: string, value: Value]> {
  /** `host:port` for the `peers` of other processes. */
  readonly address: string;
  /** Number of keys. */
  readonly size: number;
  /** The value of a key. It cannot be changed in place; `set` a new one. */
  get(key: string): Value | undefined;
  /** Whether a key has a value. */
  has(key: string): boolean;
  /** Merges a value into the present one, and returns the result. A deleted key stays deleted. */
  set(key: string, value: Value): Value | undefined;
  /** Deletes a key for good, in every process. */
  delete(key: string): void;
  /** Replaces the list of peers. */
  setPeers(peers: readonly string[]): void;
  /** Calls the listener for each event. Returns a function that removes it. */
  on<Name extends keyof SharedMapEvents>(name: Name, listener: (about: SharedMapEvents[Name]) => void): () => void;
  /** Stops listening. The content stays readable. */
  close(): Promise<void>;
}

type Listeners = { readonly [Name in keyof SharedMapEvents]: Set<(about: SharedMapEvents[Name]) => void> };

const tree = 'records';
const path = '/gossip';
const fromHeader = 'x-gossip-from';
const nameHeader = 'x-gossip-map';
const bodyBytesMax = 16 * 1024 * 1024;
const requestMs = 10_000;
const valueBytesMax = 8 * 1024 * 1024;
/** The same reason is reported once in this time. */
const reportedMs = 60_000;
const reportsMax = 1_000;
/** A deleted key. It wins over every value, so it needs no time stamp. */
const deleted = null;

/**
 * Opens a map that is kept equal in several processes. Values must be JSON.
 *
 * @param merge Makes one value of two. It must give the same result whatever the order and the number of merges: check it
 *   with `mergeLaws` of `@engram/conflict`.
 * @throws EngramError `invalid_options`, `address_in_use`
 */
export async function openSharedMap<Value>(
  merge: (present: Value, other: Value) => Value,
  options: SharedMapOptions = {},
): Promise<SharedMap<Value>> {
  const { name = 'map', listen = '127.0.0.1:0', peers = [], key, allowUnauthenticated = false, ...timing } = options;
  if (typeof merge !== 'function') throw new OptionsError('merge', `must be a function, not ${describeValue(merge)}`);
  checkOptions<SharedMapOptions>('openSharedMap', options, {
    name: true,
    listen: true,
    peers: true,
    key: true,
    allowUnauthenticated: true,
    intervalMs: true,
    quietMaxMs: true,
    answerMs: true,
    messageBytesMax: true,
  });
  if (!Array.isArray(peers))
    throw new OptionsError('peers', `must be a list of addresses, not ${describeValue(peers)}`);
  const { host } = addressOf('listen', listen);
  if (key === undefined && !allowUnauthenticated && !/^(127\.[\d.]+|localhost|\[?::1\]?)$/.test(host))
    throw new OptionsError('key', `is needed, because ${listen} can be reached from other machines`);
  for (const peer of peers) addressOf('peers', peer);
  const map = new GossipMap(merge, timing, key === undefined ? unsealed : sealOf(key, name), name);
  await map.listen(listen);
  map.setPeers(peers);
  return map;
}

class GossipMap<Value> implements SharedMap<Value> {
  address = '';
  readonly #merge: (present: Value, other: Value) => Value;
  readonly #records = new Map<string, Value | typeof deleted>();
  readonly #driver: Driver<GossipEvent, GossipEffect>;
  readonly #seal: Seal;
  readonly #name: string;
  readonly #server: Server;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 4 });
  readonly #listeners: Listeners = { received: new Set(), equal: new Set(), 'peer-reported': new Set() };
  /** The request that is being answered: messages for its sender are the answer. */
  #answering: { readonly to: string; readonly replies: Uint8Array[] } | undefined;
  #size = 0;
  /** When each reason was reported the last time. */
  readonly #reported = new Map<string, Instant>();

  constructor(merge: (present: Value, other: Value) => Value, timing: GossipOptions, seal: Seal, name: string) {
    this.#merge = merge;
    this.#seal = seal;
    this.#name = name;
    const core = new GossipCore<Value | typeof deleted>(
      [tree],
      {
        get: (_tree, key) => this.#records.get(key),
        merge: (_tree, key, other) => this.#store(key, other as Value | typeof deleted),
      },
      systemRandom(),
      timing,
    );
    this.#driver = new Driver(core, backgroundClock, (effect) => this.#perform(effect));
    this.#server = createServer((incoming, response) => void this.#answer(incoming, response));
    this.#server.requestTimeout = requestMs;
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): Value | undefined {
    return this.#records.get(key) ?? undefined;
  }

  *[Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    for (const [key, value] of this.#records) if (value !== deleted) yield [key, value];
  }

  set(key: string, value: Value): Value | undefined {
    if (typeof key !== 'string') throw new OptionsError('key', `must be a text, not ${describeValue(key)}`);
    if (value === undefined || value === null)
      throw new OptionsError('value', `must be JSON and not ${describeValue(value)}; delete removes a key`);
    this.#checkOpen();
    const merged = this.#store(key, frozenJson(value, 'value'));
    this.#driver.dispatch({ kind: 'changed', tree, key });
    return merged ?? undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  delete(key: string): void {
    this.#checkOpen();
    this.#store(key, deleted);
    this.#driver.dispatch({ kind: 'changed', tree, key });
  }

  setPeers(peers: readonly string[]): void {
    this.#driver.dispatch({ kind: 'peers', peers: peers.filter((peer) => peer !== this.address) });
  }

  on<Name extends keyof SharedMapEvents>(name: Name, listener: (about: SharedMapEvents[Name]) => void): () => void {
    const listeners = this.#listeners[name];
    if (!listeners) throw new OptionsError(name, `is no event; there are ${Object.keys(this.#listeners).join(', ')}`);
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  listen(listen: string): Promise<void> {
    const { host, port } = addressOf('listen', listen);
    return new Promise((resolve, reject) => {
      this.#server.once('error', (cause: NodeJS.ErrnoException) =>
        reject(
          new EngramError(
            cause.code === 'EADDRINUSE' ? 'address_in_use' : 'invalid_options',
            `Cannot listen on ${listen}: ${cause.message}`,
            { cause },
          ),
        ),
      );
      this.#server.listen(port, host.replace(/^\[|\]$/g, ''), () => {
        this.address = `${host}:${(this.#server.address() as AddressInfo).port}`;
        resolve();
      });
    });
  }

  async close(): Promise<void> {
    this.#driver.stop();
    this.#agent.destroy();
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #store(key: string, other: Value | typeof deleted): Value | typeof deleted {
    const present = this.#records.get(key);
    const merged = this.#merged(key, present, other);
    this.#size += (merged === deleted ? 0 : 1) - (present === undefined || present === deleted ? 0 : 1);
    this.#records.set(key, merged);
    return merged;
  }

  #merged(
    key: string,
    present: Value | typeof deleted | undefined,
    other: Value | typeof deleted,
  ): Value | typeof deleted {
    if (present === deleted || other === deleted) return deleted;
    const merged = frozenJson(present === undefined ? other : this.#merge(present, other), `the value of ${key}`);
    // Other processes would refuse a larger message.
    const bytes = Buffer.byteLength(JSON.stringify(merged) ?? '');
    if (bytes > valueBytesMax)
      throw new EngramError(
        'payload_too_large',
        `The value of ${key} has ${bytes} bytes; at most ${valueBytesMax} are possible.`,
      );
    return merged;
  }

  #checkOpen(): void {
    if (this.#driver.stopped)
      throw new EngramError('shutting_down', 'The map is closed, so nobody would get the change.');
  }

  #perform(effect: GossipEffect): void {
    switch (effect.kind) {
      case 'send':
        if (effect.to === this.#answering?.to) return void this.#answering.replies.push(effect.bytes);
        return this.#post(effect.to, effect.bytes);
      case 'merged':
        return this.#emit('received', { keys: effect.keys, from: effect.from });
      case 'equal':
        return this.#emit('equal', { peer: effect.peer });
      case 'peer-reported':
        return this.#report(effect.peer, effect.reason);
    }
  }

  /** Sends a message. The answer contains the messages that it causes. A lost one is sent again by the core. */
  #post(to: string, message: Uint8Array): void {
    const { host, port } = addressOf('peers', to);
    const headers = {
      'content-type': 'application/octet-stream',
      [fromHeader]: this.address,
      [nameHeader]: this.#name,
    };
    const sent = request(
      {
        host: host.replace(/^\[|\]$/g, ''),
        port,
        path,
        method: 'POST',
        headers,
        agent: this.#agent,
        timeout: requestMs,
      },
      (response) =>
        void bodyOf(response).then((body) => {
          if (response.statusCode === 200) this.#receive(to, body);
          else this.#report(to, `it answered ${response.statusCode}: ${body.toString()}`);
        }, ignored),
    );
    sent.on('timeout', () => sent.destroy());
    sent.on('error', ignored);
    sent.end(frame([this.#seal.seal(message)]));
  }

  async #answer(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const refuse = (status: number, reason: string): void => void response.writeHead(status).end(reason);
    const from = incoming.headers[fromHeader];
    const name = incoming.headers[nameHeader];
    if (incoming.method !== 'POST' || incoming.url !== path || typeof from !== 'string')
      return refuse(404, 'This port keeps a map equal with other processes; only they call it.');
    if (name !== this.#name) return refuse(409, `This is the map ${this.#name}, not ${String(name)}.`);
    try {
      const body = await bodyOf(incoming);
      this.#answering = { to: from, replies: [] };
      const isReadable = this.#receive(from, body);
      const { replies } = this.#answering;
      this.#answering = undefined;
      if (!isReadable) return refuse(403, 'The message was not made with the key of this map.');
      response.writeHead(200).end(frame(replies.map((reply) => this.#seal.seal(reply))));
    } catch (error) {
      refuse(413, error instanceof Error ? error.message : 'The message cannot be read.');
    }
  }

  /** Whether all messages could be opened. */
  #receive(from: string, body: Buffer): boolean {
    const messages = framesOf(body).map((sealed) => this.#seal.open(sealed));
    for (const bytes of messages) if (bytes) this.#driver.dispatch({ kind: 'received', from, bytes });
    return messages.every((bytes) => bytes !== undefined);
  }

  #report(peer: string, reason: string): void {
    const name = `${peer} ${reason}`;
    const now = backgroundClock.now();
    const last = this.#reported.get(name);
    if (last !== undefined && msBetween(last, now) < reportedMs) return;
    if (this.#reported.size === reportsMax) this.#reported.clear();
    this.#reported.set(name, now);
    this.#emit('peer-reported', { peer, reason });
  }

  #emit<Name extends keyof SharedMapEvents>(name: Name, about: SharedMapEvents[Name]): void {
    // After the core has handled its event, so that a listener may change the map.
    for (const listener of this.#listeners[name]) queueMicrotask(() => listener(about));
  }
}

const ignored = (): void => undefined;

/** Each message with its length before it. */
function frame(messages: readonly Uint8Array[]): Buffer {
  return Buffer.concat(
    messages.flatMap((message) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(message.length);
      return [length, message];
    }),
  );
}

function framesOf(body: Buffer): readonly Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0; at + 4 <= body.length; ) {
    const end = at + 4 + body.readUInt32BE(at);
    messages.push(body.subarray(at + 4, end));
    at = end;
  }
  return messages;
}

async function bodyOf(message: IncomingMessage): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of message as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > bodyBytesMax)
      throw new EngramError('payload_too_large', `A message has at most ${bodyBytesMax} bytes.`);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

function addressOf(option: string, address: string): { readonly host: string; readonly port: number } {
  const at = typeof address === 'string' ? address.lastIndexOf(':') : -1;
  const port = Number(at < 0 ? NaN : address.slice(at + 1));
  if (at <= 0 || !Number.isInteger(port) || port < 0 || port > 65_535)
    throw new OptionsError(option, `must be like "127.0.0.1:7950", not ${describeValue(address)}`);
  return { host: address.slice(0, at), port };
}
