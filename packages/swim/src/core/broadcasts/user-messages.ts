import type { Instant, NodeId } from '@engram/kernel';
import { isReachable } from '../membership/claims.js';
import { encodeMessage, isTopic, topicBytesMax } from '../transport/codec.js';
import type { Address, Identity } from '../membership/member.js';
import type { StreamId, SwimEvent } from '../messages.js';
import { tooLarge } from '../membership/metadata.js';
import type { GossipQueue } from '../membership/gossip-queue.js';
import type { OpenStreams } from '../transport/open-streams.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import { payloadBytesMax } from '../transport/terms.js';
import { RecentIds } from './recent-ids.js';
import type { VersionedMembers } from '../membership/versioned-members.js';
import type { SwimContext } from '../swim-context.js';
import type { BroadcastMessage, WireMessage } from '../transport/wire.js';

type UserMessage = Extract<WireMessage, { kind: 'message' }>;

/** The high half of the id of a copy. */
const copyMark = 0x63_6f_70_79;

/** Gossiped broadcasts and messages of the application. */
export class UserMessages {
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #news: GossipQueue;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #self: NodeId;
  /** Ensures that each broadcast is delivered once. */
  readonly #heard: RecentIds;
  /** The keys of this node's broadcasts that were queued at the last look. */
  #own: readonly string[] = [];
  /** Copies are counted from a random start, because half an id is too short to be drawn each time. */
  #lastCopy: number | undefined;

  constructor(
    context: SwimContext,
    self: NodeId,
    roster: VersionedMembers,
    news: GossipQueue,
    writer: PacketWriter,
    streams: OpenStreams,
  ) {
    this.#context = context;
    this.#self = self;
    this.#roster = roster;
    this.#news = news;
    this.#writer = writer;
    this.#streams = streams;
    this.#heard = new RecentIds(context.options.broadcastsRememberedMax);
  }

  get isGossipingOwn(): boolean {
    return this.#roster.reachableCount > 1 && this.#own.some((key) => this.#news.hasBroadcast(key));
  }

  broadcast(event: Extract<SwimEvent, { kind: 'broadcast' }>, now: Instant): void {
    const { request, topic, bytes, isCopy, original } = event;
    const context = this.#context;
    const { broadcastBytesMax, broadcastsMax } = context.options;
    if (context.phase !== 'joined') return context.refuse(request, 'not_ready', 'join before broadcasting');
    if (!isTopic(topic))
      return context.refuse(request, 'invalid_argument', `a topic has 1 to ${topicBytesMax} bytes of UTF-8`);
    if (bytes.length > broadcastBytesMax)
      return context.refuse(request, 'payload_too_large', tooLarge('a broadcast', bytes.length, broadcastBytesMax));
    // The queue of a node that is alone never empties.
    if (this.#news.broadcastsQueued >= broadcastsMax && this.#roster.reachableCount === 1)
      this.#news.dropMostTravelledBroadcast();
    if (this.#news.broadcastsQueued >= broadcastsMax)
      return context.refuse(request, 'overloaded', `${broadcastsMax} broadcasts are waiting for transmission already`);
    const message: BroadcastMessage = {
      kind: 'broadcast',
      origin: original?.origin ?? this.#self,
      high: isCopy ? copyMark : context.random.uint32(),
      low: isCopy ? (original?.number ?? this.#nextCopy()) : context.random.uint32(),
      topic,
      bytes,
    };
    if (!this.#heard.add(keyOf(message))) return context.complete(request);
    this.#news.broadcast(keyOf(message), encodeMessage(message), now);
    this.#own = [...this.#own.filter((key) => this.#news.hasBroadcast(key)), keyOf(message)];
    context.complete(request);
  }

  /** Delivers a broadcast and passes it on. */
  hearBroadcast(message: BroadcastMessage, now: Instant): void {
    const key = keyOf(message);
    if (!this.#heard.add(key)) return;
    this.#context.emit({
      kind: 'broadcast-received',
      from: message.origin,
      topic: message.topic,
      bytes: message.bytes,
      ...(message.high === copyMark && { isCopy: true }),
    });
    const encoded = encodeMessage(message);
    // A broadcast that does not fit into this node's packets would never leave the queue.
    if (encoded.length > this.#writer.room) return;
    if (this.#news.broadcastsQueued >= this.#context.options.broadcastsMax) this.#news.dropMostTravelledBroadcast();
    this.#news.broadcast(key, encoded, now);
  }

  send({ request, to, bytes, reliable }: Extract<SwimEvent, { kind: 'send-message' }>, now: Instant): void {
    const context = this.#context;
    const record = this.#roster.get(to);
    if (context.phase !== 'joined') return context.refuse(request, 'not_ready', 'join before sending');
    if (!record || !isReachable(record.member)) return context.refuse(request, 'unavailable', `${to} is not alive`);
    const message = encodeMessage({ kind: 'message', target: to, generation: record.member.generation, bytes });
    const bytesMax = reliable ? context.options.messageBytesMax : this.#writer.room - (message.length - bytes.length);
    if (bytes.length > bytesMax)
      return context.refuse(request, 'payload_too_large', tooLarge('a message', bytes.length, bytesMax));
    if (reliable) {
      const terms = context.peers.of(to);
      if (terms && bytes.length > payloadBytesMax(terms))
        return context.refuse(
          request,
          'payload_too_large',
          tooLarge('a message', bytes.length, payloadBytesMax(terms), to),
        );
      if (!this.#streams.open({ purpose: 'message', to: record.member.address, request }, [message], now))
        context.refuse(request, 'overloaded', 'too many streams are open');
      return;
    }
    this.#writer.send(record.member.address, [message]);
    context.complete(request);
  }

  /**
   * Handles a message in a datagram. It must be meant for the current generation of this node. A sender that does
   * not know of a restart yet loses the message, as any datagram may be lost.
   */
  hearDatagram(sender: Identity, { target, generation, bytes }: UserMessage, from: Address): void {
    const { member } = this.#roster.self;
    if (target !== member.id || generation !== member.generation) return this.#context.reject('misdirected', from);
    this.#deliver(sender, bytes, false);
  }

  /** Handles a message on a stream, and acknowledges it. A stream cannot be replayed, so any generation is accepted. */
  hearFrame(stream: StreamId, sender: Identity, { target, bytes }: UserMessage, from: Address): void {
    if (target !== this.#self) {
      this.#context.reject('misdirected', from);
      return this.#context.emit({ kind: 'close-stream', stream });
    }
    this.#deliver(sender, bytes, true);
    this.#writer.sendFrame(stream, [encodeMessage({ kind: 'received' })]);
  }

  #nextCopy(): number {
    this.#lastCopy = ((this.#lastCopy ?? this.#context.random.uint32()) + 1) >>> 0;
    return this.#lastCopy;
  }

  #deliver(from: Identity, bytes: Uint8Array, reliable: boolean): void {
    this.#context.emit({ kind: 'message-received', from: from.id, bytes, reliable });
  }
}

function keyOf({ origin, high, low }: BroadcastMessage): string {
  return `${origin}/${high}/${low}`;
}
