import { EngramError, OptionsError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import type { HostParts } from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import type { Outcome } from '../core/contacts.js';
import { Holders } from '../core/holders.js';
import { messageBytesMax } from '../core/map-messages.js';
import { requestMs, type Link, type LinkListener, type LinkOutcome } from './link.js';
import { SendWindow } from './send-window.js';
import { TurnBudget } from './turn-budget.js';

/** What a shared map uses of a node of `@engram/swim`. */
export interface SwimCarrier {
  readonly name: string;
  readonly address: string;
  readonly host?: ServiceHost;
  readonly members: {
    readonly reachable: readonly { readonly name: string }[];
    readonly all?: readonly { readonly name: string; readonly unreachable?: boolean | undefined }[];
  };
  /** Resolves when the node knows its first members. The swim of a cluster node has it, which joins in the background. */
  joined?(): Promise<void>;
  /** Reports every change of a member. */
  on(type: 'change', listener: () => void): () => void;
  /** Resolves with the answer of the member's handler. */
  request(member: string, bytes: Uint8Array, options: { topic: string; timeoutMs: number }): Promise<Uint8Array>;
  /** Receives the requests of one topic. */
  handle(
    handler: (bytes: Uint8Array, about: { readonly from: string }) => Promise<Uint8Array | undefined>,
    options: { topic: string },
  ): () => void;
}

/** A topic has 64 bytes. */
const nameBytesMax = 57;
/** Well below swim's limit for a request, so that a large value does not hold up the other topics. */
const chunkBytesMax = 64_000;
/** A chunk begins with the length of its message and its offset in it. */
const headerBytes = 8;
/** A bit of the offset, for which release 0.9.0 refuses a chunk with `invalid_argument`. */
const realKindsBit = 2 ** 31;
const chunkBytesMin = 64;

/** A member that does not respond may be busy, so it counts as being there until swim declares it dead. */
const outcomes: Partial<Record<string, Outcome>> = {
  route_not_found: 'absent',
  precondition_failed: 'absent',
  deadline_exceeded: 'unanswered',
  overloaded: 'unanswered',
  unavailable: 'unanswered',
};

/** Carries messages as requests of a swim node, under a topic of the map's own. The members are the peers, and any of them may lack the map. */
export class SwimLink implements Link {
  readonly name: string;
  readonly listsOthers = true;
  readonly #swim: SwimCarrier;
  readonly #topic: string;
  /** By member, while it has messages. */
  readonly #windows = new Map<string, SendWindow>();
  /** For the members to which swim has refused a chunk, because its limit is lower here or there. */
  readonly #chunkBytes = new Map<string, number>();
  readonly #incomplete = new Map<string, { readonly chunks: Uint8Array[]; bytes: number }>();
  readonly #stops: (() => void)[] = [];
  readonly #budget: TurnBudget;
  readonly #host: HostParts;
  readonly #holders: Holders;
  #isReportDue = false;
  #listener: LinkListener | undefined;

  constructor(name: string, swim: SwimCarrier, host: HostParts) {
    if (typeof swim?.request !== 'function' || typeof swim.handle !== 'function')
      throw new OptionsError(
        'swim',
        `must be what createSwim resolves with, or the swim of a cluster node, not ${describeValue(swim)}`,
      );
    if (Buffer.byteLength(name) > nameBytesMax)
      throw new OptionsError('name', `must have at most ${nameBytesMax} bytes for a map over swim`);
    this.name = name;
    this.#swim = swim;
    this.#host = host;
    this.#holders = new Holders(swim.name);
    this.#budget = new TurnBudget(host);
    this.#topic = `gossip/${name}`;
  }

  get self(): string {
    return this.#swim.name;
  }

  get address(): string {
    return this.#swim.address;
  }

  start(listener: LinkListener): void {
    this.#listener = listener;
    this.#stops.push(this.#swim.handle((chunk, { from }) => this.#receive(from, chunk), { topic: this.#topic }));
    this.#stops.push(this.#swim.on('change', () => this.#membersChanged()));
    this.#membersChanged();
  }

  setPeers(): void {
    throw new OptionsError('peers', 'cannot be set: the peers of this map are the members of its swim node');
  }

  async send(to: string, message: Uint8Array, hasRealKinds = false): Promise<LinkOutcome> {
    const window = this.#windows.get(to) ?? new SendWindow();
    // A comparison finds again what the message would have carried.
    if (window.isFull) return 'unanswered';
    this.#windows.set(to, window);
    const chunkBytes = this.#chunkBytes.get(to) ?? chunkBytesMax;
    // A member puts together one message of each sender at a time, and any other chunk ends it.
    await window.enter(message.length > chunkBytes);
    const messages = this.#holders.messagesOf(to);
    const outcome = await this.#sendChunks(to, message, hasRealKinds, chunkBytes);
    if (outcome === 'absent' && this.#holders.foundAbsent(to, messages)) this.#reportSoon();
    window.leave();
    if (window.isEmpty) this.#windows.delete(to);
    if (outcome !== 'too-large') return outcome;
    const halved = Math.min(chunkBytes, message.length) >> 1;
    this.#chunkBytes.set(to, Math.min(halved, this.#chunkBytes.get(to) ?? halved));
    return this.send(to, message, hasRealKinds);
  }

  close(): Promise<void> {
    this.#listener = undefined;
    for (const stop of this.#stops.splice(0)) stop();
    this.#incomplete.clear();
    return Promise.resolve();
  }

  #membersChanged(): void {
    const peers = this.#swim.members.reachable.map(({ name }) => name).filter((name) => name !== this.self);
    for (const name of this.#incomplete.keys()) if (!peers.includes(name)) this.#incomplete.delete(name);
    for (const name of this.#chunkBytes.keys()) if (!peers.includes(name)) this.#chunkBytes.delete(name);
    this.#holders.setMembers(peers);
    this.#reportPeers();
  }

  /** The answers of many members share one report. */
  #reportSoon(): void {
    if (this.#isReportDue) return;
    this.#isReportDue = true;
    this.#host.clock.soon(() => this.#isReportDue && this.#reportPeers());
  }

  #reportPeers(): void {
    this.#isReportDue = false;
    const routeless = this.#swim.members.all?.filter(({ unreachable }) => unreachable).map(({ name }) => name);
    this.#listener?.peersChanged({ ...this.#holders.peers, routeless });
  }

  async #sendChunks(
    to: string,
    message: Uint8Array,
    hasRealKinds: boolean,
    chunkBytes: number,
  ): Promise<LinkOutcome | 'too-large'> {
    if (!(await this.#listener?.maySend())) return 'unreachable';
    try {
      for (let at = 0; at < message.length; at += chunkBytes) {
        if (!this.#listener) return 'unreachable';
        const chunk = Buffer.concat([Buffer.alloc(headerBytes), message.subarray(at, at + chunkBytes)]);
        chunk.writeUInt32BE(message.length, 0);
        chunk.writeUInt32BE(hasRealKinds ? realKindsBit + at : at, 4);
        const answer = await this.#swim.request(to, chunk, { topic: this.#topic, timeoutMs: requestMs });
        if (answer?.length > 0) this.#listener?.received(to, answer);
      }
      return 'delivered';
    } catch (error) {
      const { code, message: reason, details } = error as EngramError;
      if (code === 'invalid_argument' && hasRealKinds) return 'lacks-real-kinds';
      if (code === 'payload_too_large' && Math.min(chunkBytes, message.length) > chunkBytesMin) return 'too-large';
      if (code === 'payload_too_large') this.#listener?.refused(to, reason);
      // If no handler has run, these codes are those of this map's own node.
      if ((code === 'shutting_down' || code === 'not_ready') && details?.['mayHaveRun'] === false)
        this.#listener?.refused(
          to,
          `it gets no more changes, because the swim node of this map has stopped: ${reason}`,
        );
      return outcomes[code] ?? 'unreachable';
    }
  }

  async #receive(from: string, chunk: Uint8Array): Promise<Uint8Array | undefined> {
    const header = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
    const [length, at] =
      chunk.length > headerBytes ? [header.getUint32(0), header.getUint32(4) % realKindsBit] : [0, -1];
    const message = at === 0 ? { chunks: [], bytes: 0 } : this.#incomplete.get(from);
    this.#incomplete.delete(from);
    if (message?.bytes !== at || length > messageBytesMax || at + chunk.length - headerBytes > length)
      throw new EngramError('invalid_argument', `The topic ${this.#topic} belongs to a shared map.`);
    message.chunks.push(chunk.subarray(headerBytes));
    message.bytes += chunk.length - headerBytes;
    if (message.bytes < length) return void this.#incomplete.set(from, message);
    await this.#budget.admit(length);
    if (!this.#listener) throw new EngramError('route_not_found', `The map "${this.name}" has closed.`);
    // A member that copies the map must get the pushes from now on.
    if (this.#holders.heardFrom(from)) this.#reportPeers();
    return this.#listener.received(from, Buffer.concat(message.chunks));
  }
}
