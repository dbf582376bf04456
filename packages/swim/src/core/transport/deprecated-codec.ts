/**
 * The codec as it is exported: it also accepts and returns the field names of release af5a3e8 (see `deprecated.ts`).
 * The core calls `codec.ts` directly.
 */
import * as codec from './codec.js';
import { withEpoch, withGeneration, withOldName, type ByEpoch, type HasEpoch } from '../deprecated.js';
import * as digest from '../membership/digest.js';
import type { Identity, MemberState } from '../membership/member.js';
import type { Channel, DigestEntry, Packet, WireMessage } from './wire.js';

type Ack = Extract<WireMessage, { kind: 'ack' }>;
type SyncDigest = Extract<WireMessage, { kind: 'sync-digest' }>;
type Ranked = Identity & { readonly state: MemberState };

/** A message with its old field names only. */
type Old<Message> = Message extends { readonly generation: number }
  ? ByEpoch<Message>
  : Message extends Ack
    ? Omit<Ack, 'unknownSender' | 'stranger'> & { readonly stranger: boolean }
    : never;

/** A message with both sets of field names. */
type Decoded<Message> = Message extends { readonly generation: number }
  ? Message & HasEpoch
  : Message extends Ack
    ? Ack & { readonly stranger: boolean }
    : Message extends SyncDigest
      ? Omit<SyncDigest, 'entries'> & { readonly entries: readonly (DigestEntry & HasEpoch)[] }
      : Message;

type GivenMessage =
  | Exclude<WireMessage, SyncDigest>
  | Old<WireMessage>
  | (Omit<SyncDigest, 'entries'> & { readonly entries: readonly (DigestEntry | ByEpoch<DigestEntry>)[] });

interface GivenPacket {
  readonly from: Identity | ByEpoch<Identity>;
  readonly messages: readonly GivenMessage[];
}

interface DecodedPacket extends Packet {
  readonly from: Identity & HasEpoch;
  readonly messages: readonly Decoded<WireMessage>[];
}

/** Encodes one message as it appears in a packet. */
export function encodeMessage(message: GivenMessage): Uint8Array {
  return codec.encodeMessage(currentMessage(message));
}

/** Encodes the three items at the start of every packet of one sender. */
export function encodeSender(sender: Identity | ByEpoch<Identity>): Uint8Array {
  return codec.encodeSender(withGeneration<Identity>(sender));
}

/** Encodes a whole packet. Never throws for packets of the core. The caller must check the size. */
export function encodePacket(header: Uint8Array, packet: GivenPacket): Uint8Array {
  const from = withGeneration<Identity>(packet.from);
  return codec.encodePacket(header, { from, messages: packet.messages.map(currentMessage) });
}

/** Decodes untrusted bytes. Never throws. The result shares no memory with `bytes`. */
export function decodePacket(
  bytes: Uint8Array,
  header: Uint8Array,
  channel: Channel,
  limits: codec.DecodeLimits,
): { readonly kind: 'packet'; readonly packet: DecodedPacket } | Extract<codec.DecodeOutcome, { kind: 'rejected' }> {
  const outcome = codec.decodePacket(bytes, header, channel, limits);
  if (outcome.kind === 'rejected') return outcome;
  const { from, messages } = outcome.packet;
  return { kind: 'packet', packet: { from: withEpoch(from), messages: messages.map(withOldNames) } };
}

/**
 * Compares a claim with the known state: by generation, then incarnation, then state. The order is total, so a set
 * of claims gives the same result in any order of arrival.
 */
export function compareClaims(claim: Ranked | ByEpoch<Ranked>, known: Ranked | ByEpoch<Ranked>): digest.Order {
  return digest.compareClaims(withGeneration<Ranked>(claim), withGeneration<Ranked>(known));
}

function currentMessage(message: GivenMessage): WireMessage {
  if (message.kind === 'ack' && message.stranger !== undefined) return { ...message, unknownSender: message.stranger };
  if (message.kind === 'sync-digest')
    return { ...message, entries: message.entries.map((entry) => withGeneration<DigestEntry>(entry)) };
  return withGeneration(message as Extract<WireMessage, { generation: number }>);
}

function withOldNames(message: WireMessage): Decoded<WireMessage> {
  if (message.kind === 'ack') return withOldName(message, 'stranger', message.unknownSender);
  if (message.kind === 'sync-digest') return { ...message, entries: message.entries.map(withEpoch) };
  return 'generation' in message ? withEpoch(message) : message;
}
