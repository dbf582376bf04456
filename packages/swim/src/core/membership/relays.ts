import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { encodeMessage } from '../transport/codec.js';
import { Deadlines } from '../deadlines.js';
import type { Address, Identity } from './member.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { VersionedMembers } from './versioned-members.js';
import type { SwimContext } from '../swim-context.js';
import type { WireMessage } from '../transport/wire.js';

/** A probe that this node carries out for another member. */
interface Relay {
  readonly requester: Address;
  readonly budget: number;
  readonly seq: number;
  readonly target: NodeId;
  nacked: boolean;
}

/** Nacks are sent at this share of the timeout, so that they arrive within it (Lifeguard, section IV-A). */
const nackShare = 0.8;

/**
 * Probes that this node, `c`, carries out for other members; at most `relaysMax` at the same time:
 *
 *     a -> ping-req(c, b) -> c -> ping(b) -> b -> ack -> c -> ack -> a
 *                                            (nothing) .. c -> nack -> a     a late ack is still forwarded
 */
export class Relays {
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #writer: PacketWriter;
  readonly #relays = new Map<number, Relay>();
  readonly #deadlines = new Deadlines<number>();

  constructor(context: SwimContext, roster: VersionedMembers, writer: PacketWriter) {
    this.#context = context;
    this.#roster = roster;
    this.#writer = writer;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  begin(
    request: Extract<WireMessage, { kind: 'ping-req' }>,
    sender: Identity,
    from: Address,
    askedBytes: number,
    now: Instant,
  ): void {
    const { options, random } = this.#context;
    const self = this.#roster.self.member.id;
    if (request.relay !== self) return this.#context.reject('misdirected', from);
    const target = this.#roster.get(request.target);
    if (!target || request.target === self || this.#relays.size >= options.relaysMax) return;
    const seq = random.uint32();
    this.#relays.set(seq, {
      requester: from,
      budget: this.#writer.budget(sender.id, from, askedBytes),
      seq: request.seq,
      target: request.target,
      nacked: false,
    });
    this.#deadlines.set(seq, plusMs(now, nackShare * options.timeoutMs));
    // Without gossip, so that a requester cannot make this node send more bytes than the requester has sent.
    this.#writer.send(target.member.address, [this.#writer.ping(seq, request.target)]);
  }

  due(now: Instant): void {
    for (const seq of this.#deadlines.due(now)) this.#late(seq, now);
  }

  /** Forwards an ack to the requester. Returns false if it does not answer a relayed probe. */
  acked(seq: number, sender: Identity): boolean {
    const relay = this.#relays.get(seq);
    if (!relay || relay.target !== sender.id) return false;
    this.#relays.delete(seq);
    this.#deadlines.delete(seq);
    this.#roster.table.prove(sender.id);
    this.#writer.answer(
      relay.requester,
      encodeMessage({ kind: 'ack', seq: relay.seq, unknownSender: false }),
      [],
      relay.budget,
    );
    return true;
  }

  postpone(ms: number): void {
    this.#deadlines.postpone(ms);
  }

  clear(): void {
    this.#relays.clear();
    this.#deadlines.clear();
  }

  #late(seq: number, now: Instant): void {
    const relay = this.#relays.get(seq);
    if (!relay) return;
    if (relay.nacked) return void this.#relays.delete(seq);
    relay.nacked = true;
    // A late ack is still worth forwarding for a while.
    this.#deadlines.set(seq, plusMs(now, this.#context.options.timeoutMs));
    this.#writer.answer(relay.requester, encodeMessage({ kind: 'nack', seq: relay.seq }), [], relay.budget);
  }
}
