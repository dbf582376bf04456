import { hash64, unreachable, type ClusterId } from '@engram/kernel';
import { isClusterId, isNodeId, isPlainArray, isVersionRange, utf8Length } from '@engram/kernel/internal/core';
import { isBytes } from '@engram/kernel/internal/realms';
import { Packr } from '@engram/kernel/internal/packr';
import { generationMax, incarnationMax, isAddress, type Identity, type MemberState } from '../membership/member.js';
import type { Rejection } from '../messages.js';
import { bucketCount } from '../membership/digest.js';
import { metadataHash } from '../membership/metadata.js';
import { frameReservedBytes } from '../options.js';
import { disguise, disguiseTerms, undisguise, undisguiseTerms } from './disguises.js';
import {
  headerBytes,
  openingPurposes,
  type BroadcastMessage,
  type Channel,
  type Claim,
  type ClaimedMetadata,
  type DigestEntry,
  type Packet,
  type Terms,
  type WireMessage,
} from './wire.js';

export { headerBytes };

/**
 * A packet on the wire:
 *
 *     2 bytes   "SW"
 *     1 byte    2, the number of this layout
 *     4 bytes   hash of the cluster's name
 *     4 bytes   hash of its name and its id; 0 while the sender knows no id
 *     msgpack   [id, generation, incarnation, message, message, ...], each message an array that begins with its number
 *
 * The first eleven bytes are enough to reject packets of another cluster or version before anything is parsed.
 * `cluster-identity.ts` explains how a node learns the id of its cluster. Messages are encoded once and
 * concatenated, however many packets contain them. `short-probe.ts` has the only datagrams of another form.
 *
 * The decoder skips a message of an unknown kind, and the further fields of a known one.
 */
export const wireVersion = 2;
const magic = [0x53, 0x57] as const;
/** Where the header has the hash of the cluster's name. */
export const nameAt = 3;
/** Where it has the hash of the name and the id. */
export const tagAt = 7;

/** Limit of nested arrays in all codecs. Four are used: packet, message, list, entry of the list. */
const depthMax = 8;
const messagesPerDatagramMax = 256;
const messagesPerFrameMax = 16_384;
/** Limit of a broadcast topic, in bytes of UTF-8. */
export const topicBytesMax = 64;
/** A hundred years. No tombstone is older. */
const ageSMax = 3_155_760_000;
const uint32Max = 2 ** 32 - 1;
const hashBytes = 8;

/**
 * The first eleven bytes of every packet of this cluster. Without `clusterId`, the header of a node that does not
 * know the id.
 */
export function packetHeader(cluster: ClusterId, clusterId?: string): Uint8Array {
  const header = new Uint8Array(headerBytes);
  header.set([...magic, wireVersion]);
  const view = new DataView(header.buffer);
  view.setUint32(nameAt, Number(hash64(cluster) >> 32n));
  view.setUint32(tagAt, clusterId === undefined ? 0 : clusterTag(cluster, clusterId));
  return header;
}

/** The hash of a cluster in packet headers; never 0. Names contain no slash, so no two pairs give the same text. */
export function clusterTag(cluster: ClusterId, clusterId: string): number {
  return Number(hash64(`${cluster}/${clusterId}`) & 0xffff_ffffn) || 1;
}

/** Reads the cluster tag of a packet, which must have at least `headerBytes` bytes. */
export function clusterTagOf(packet: Uint8Array): number {
  if (packet.length < tagAt + 4) return new DataView(packet.buffer, packet.byteOffset).getUint32(tagAt);
  // A DataView is slow here: it moves the bytes of a small packet out of the heap.
  return ((packet[tagAt]! << 24) | (packet[tagAt + 1]! << 16) | (packet[tagAt + 2]! << 8) | packet[tagAt + 3]!) >>> 0;
}

/** Limits that the receiver configures. All other limits are fixed by the protocol. */
export interface DecodeLimits {
  readonly datagramBytesMax: number;
  readonly streamBytesMax: number;
  readonly metadataBytesMax: number;
}

/** A decoded packet, or the reason why the bytes were rejected. */
export type DecodeOutcome =
  { readonly kind: 'packet'; readonly packet: Packet } | { readonly kind: 'rejected'; readonly reason: Rejection };

const packr = new Packr({ useRecords: false });
const numberOf = {
  ping: 0,
  ack: 1,
  'ping-req': 2,
  nack: 3,
  alive: 4,
  suspect: 5,
  dead: 6,
  left: 7,
  broadcast: 8,
  message: 9,
  received: 10,
  'sync-buckets': 11,
  'sync-digest': 12,
  'sync-wants': 13,
  'sync-done': 14,
  'metadata-pull': 15,
  metadata: 16,
  'cluster-id': 17,
  terms: 18,
  opening: 19,
  'dial-back': 20,
} as const;
const kindCount = Object.keys(numberOf).length;
const states: readonly MemberState[] = ['alive', 'suspect', 'dead', 'left'];

/** Encodes one message as it appears in a packet. */
export function encodeMessage(message: WireMessage): Uint8Array {
  return packr.pack(fieldsOf(disguise(message)));
}

/** Encodes terms as the last message of a frame. `isTold`: its receiver is known to speak version 3 or later. */
export function encodeTerms(terms: Terms, isTold: boolean): Uint8Array {
  const encoded = packr.pack([numberOf.terms, ...termsFields(terms)]);
  return isTold ? encoded : encodeMessage(disguiseTerms(encoded));
}

export function termsFields({ versions, streamBytesMax }: Terms): readonly number[] {
  return [versions.min, versions.max, streamBytesMax];
}

/** Reads the first three of these untrusted fields. */
export function termsOf([min, max, streamBytesMax]: readonly unknown[]): Terms | undefined {
  const versions = { min, max };
  return isVersionRange(versions) && isStreamLimit(streamBytesMax) ? { versions, streamBytesMax } : undefined;
}

/** Encodes the three items at the start of every packet of one sender. */
export function encodeSender(sender: Identity): Uint8Array {
  return concat([packr.pack(sender.id), packr.pack(sender.generation), packr.pack(sender.incarnation)]);
}

/** Maximum number of bytes before the first message of a packet. */
export function packetOverhead(sender: Uint8Array): number {
  return headerBytes + 3 + sender.length;
}

/**
 * Assembles a packet from the results of `encodeMessage` and `encodeSender`.
 *
 * @param hasLongCount writes even a small count of items in three bytes; see `disguises.ts`.
 */
export function assemblePacket(
  header: Uint8Array,
  sender: Uint8Array,
  messages: readonly Uint8Array[],
  hasLongCount = false,
): Uint8Array {
  const items = 3 + messages.length;
  // Up to 15 items need only one byte for the count, and most packets are one ping or one ack.
  const count =
    items < 16 && !hasLongCount ? Uint8Array.of(0x90 | items) : Uint8Array.of(0xdc, items >>> 8, items & 0xff);
  return concat([header, count, sender, ...messages]);
}

/** Encodes a whole packet. Never throws for packets of the core. The caller must check the size. */
export function encodePacket(header: Uint8Array, packet: Packet, hasLongCount = false): Uint8Array {
  const messages = packet.messages.map(encodeMessage);
  if (packet.terms) messages.push(encodeTerms(packet.terms, true));
  return assemblePacket(header, encodeSender(packet.from), messages, hasLongCount);
}

/** Decodes untrusted bytes. Never throws. The result shares no memory with `bytes`. */
export function decodePacket(
  bytes: Uint8Array,
  header: Uint8Array,
  channel: Channel,
  limits: DecodeLimits,
): DecodeOutcome {
  const refusal = refusalByHeader(bytes, header, channel, limits);
  if (refusal) return rejected(refusal);
  // Decode a copy: the decoder returns views of its input, and sockets reuse their buffers.
  const items = unpackArray(bytes.slice(headerBytes));
  if (!items || items.length < 3) return rejected('malformed');
  if (items.length - 3 > (channel === 'datagram' ? messagesPerDatagramMax : messagesPerFrameMax))
    return rejected('too-large');
  const [id, generation, incarnation] = items;
  if (!isNodeId(id) || !isGeneration(generation) || !isIncarnation(incarnation)) return rejected('bad-message');
  return decodeMessages(items.slice(3), { id, generation, incarnation }, channel, limits);
}

/** The items of an untrusted array. Undefined if the bytes are anything else. Payloads share their memory with `bytes`. */
export function unpackArray(bytes: Uint8Array): readonly unknown[] | undefined {
  try {
    return isPlainArray(bytes, 0, depthMax) ? (packr.unpack(bytes) as unknown[]) : undefined;
  } catch {
    return undefined;
  }
}

function refusalByHeader(
  bytes: Uint8Array,
  header: Uint8Array,
  channel: Channel,
  limits: DecodeLimits,
): Rejection | undefined {
  if (bytes.length < headerBytes) return 'too-short';
  if (bytes.length > (channel === 'datagram' ? limits.datagramBytesMax : limits.streamBytesMax)) return 'too-large';
  if (bytes[0] !== magic[0] || bytes[1] !== magic[1]) return 'not-swim';
  if (bytes[2] !== wireVersion) return 'other-version';
  for (let i = nameAt; i < tagAt; i++) if (bytes[i] !== header[i]) return 'other-cluster';
  const [tag, own] = [clusterTagOf(bytes), clusterTagOf(header)];
  return tag === own || tag === 0 || own === 0 ? undefined : 'other-cluster-id';
}

/** One invalid message of a known kind rejects the whole packet, because no correct member sends one. */
function decodeMessages(
  items: readonly unknown[],
  from: Identity,
  channel: Channel,
  limits: DecodeLimits,
): DecodeOutcome {
  const messages: WireMessage[] = [];
  let questions = 0;
  let terms: Terms | undefined;
  for (const item of items) {
    if (!Array.isArray(item)) return rejected('bad-message');
    if (isUnknown(item)) continue;
    const read = item[0] === numberOf.terms ? undefined : messageOf(item as unknown[], limits);
    const encodedTerms = read && channel === 'stream' ? undisguiseTerms(read, messages) : undefined;
    if (item[0] === numberOf.terms || encodedTerms) {
      const fields = encodedTerms ? unpackArray(encodedTerms) : item;
      terms = fields && termsOf(fields.slice(1));
      if (!terms) return rejected('bad-message');
      continue;
    }
    if (!read) return rejected('bad-message');
    const message = undisguise(read, channel === 'stream');
    if (!isAtHome(message, channel)) return rejected('misplaced');
    // Each ping and ping-req costs an answer. With more than one, the answers would be larger than the packet.
    if (message.kind === 'ping' || message.kind === 'ping-req') questions++;
    messages.push(message);
  }
  if (questions > 1) return rejected('bad-message');
  return { kind: 'packet', packet: terms ? { from, messages, terms } : { from, messages } };
}

/** Whether a message has a kind, or an opening has a purpose, that only a later version knows. */
function isUnknown([number, purpose]: readonly unknown[]): boolean {
  if (number === numberOf.opening) return isUint32(purpose) && purpose >= openingPurposes.length;
  return isUint32(number) && number >= kindCount;
}

function isAtHome(message: WireMessage, channel: Channel): boolean {
  switch (message.kind) {
    case 'ping':
    case 'ack':
    case 'claim':
    case 'message':
    case 'cluster-id':
      return true;
    case 'ping-req':
    case 'nack':
    case 'broadcast':
    case 'dial-back':
      return channel === 'datagram';
    case 'opening':
    case 'received':
    case 'sync-buckets':
    case 'sync-digest':
    case 'sync-wants':
    case 'sync-done':
    case 'metadata-pull':
    case 'metadata':
      return channel === 'stream';
    default:
      return unreachable(message);
  }
}

function fieldsOf(message: WireMessage): readonly unknown[] {
  switch (message.kind) {
    case 'ping':
      return [numberOf.ping, message.seq, message.target, message.view];
    case 'ack':
      return message.unknownSender ? [numberOf.ack, message.seq, 1] : [numberOf.ack, message.seq];
    case 'ping-req':
      return [numberOf['ping-req'], message.seq, message.relay, message.target];
    case 'nack':
      return [numberOf.nack, message.seq];
    case 'claim':
      return claimFields(message);
    case 'broadcast':
      return [numberOf.broadcast, message.origin, message.high, message.low, message.topic, message.bytes];
    case 'message':
      return [numberOf.message, message.target, message.generation, message.bytes];
    case 'received':
      return [numberOf.received];
    case 'sync-buckets':
      return [numberOf['sync-buckets'], message.fingerprints];
    case 'sync-digest':
      return [
        numberOf['sync-digest'],
        message.buckets,
        message.entries.map((e) => [e.id, e.generation, e.incarnation, states.indexOf(e.state), e.metadataVersion]),
        message.more ? 1 : 0,
      ];
    case 'sync-wants':
      return [numberOf['sync-wants'], message.ids];
    case 'sync-done':
      return [numberOf['sync-done']];
    case 'metadata-pull':
      return [numberOf['metadata-pull'], message.generation, message.version];
    case 'metadata':
      return [numberOf.metadata, message.generation, message.version, message.bytes];
    case 'cluster-id':
      return [numberOf['cluster-id'], message.clusterId];
    case 'opening':
      return [numberOf.opening, openingPurposes.indexOf(message.purpose), message.target, message.token];
    case 'dial-back':
      return [numberOf['dial-back']];
    default:
      return unreachable(message);
  }
}

function claimFields(claim: Claim): readonly unknown[] {
  const head = [numberOf[claim.state], claim.id, claim.address, claim.generation, claim.incarnation];
  switch (claim.state) {
    case 'alive':
      return claim.metadata ? [...head, ...metadataFields(claim.metadata)] : head;
    case 'suspect':
      return [...head, claim.by ?? claim.id];
    case 'dead':
      return [...head, claim.by ?? claim.id, claim.ageS];
    case 'left':
      return [...head, claim.ageS];
    default:
      return unreachable(claim.state);
  }
}

function metadataFields(metadata: ClaimedMetadata): readonly unknown[] {
  return metadata.bytes ? [metadata.version, metadata.bytes] : [metadata.version, metadata.bytesLength, metadata.hash];
}

function messageOf(fields: readonly unknown[], limits: DecodeLimits): WireMessage | undefined {
  const [number, a, b, c] = fields;
  switch (number) {
    case numberOf.ping:
      return isUint32(a) && isNodeId(b) && isUint32(c) ? { kind: 'ping', seq: a, target: b, view: c } : undefined;
    case numberOf.ack:
      return isUint32(a) ? { kind: 'ack', seq: a, unknownSender: b === 1 } : undefined;
    case numberOf['ping-req']:
      return isUint32(a) && isNodeId(b) && isNodeId(c) ? { kind: 'ping-req', seq: a, relay: b, target: c } : undefined;
    case numberOf.nack:
      return isUint32(a) ? { kind: 'nack', seq: a } : undefined;
    case numberOf.alive:
    case numberOf.suspect:
    case numberOf.dead:
    case numberOf.left:
      return claimOf(states[number - numberOf.alive] as MemberState, fields, limits);
    case numberOf.broadcast:
      return broadcastOf(fields);
    case numberOf.message:
      return isNodeId(a) && isGeneration(b) && isBytes(c)
        ? { kind: 'message', target: a, generation: b, bytes: c }
        : undefined;
    case numberOf.received:
      return { kind: 'received' };
    case numberOf['sync-buckets']:
      return isList(a, bucketCount, isUint32) && a.length === bucketCount
        ? { kind: 'sync-buckets', fingerprints: a }
        : undefined;
    case numberOf['sync-digest']:
      return syncDigestOf(fields);
    case numberOf['sync-wants']:
      return isList(a, messagesPerFrameMax, isNodeId) ? { kind: 'sync-wants', ids: a } : undefined;
    case numberOf['sync-done']:
      return { kind: 'sync-done' };
    case numberOf['metadata-pull']:
      return isGeneration(a) && isUint32(b) ? { kind: 'metadata-pull', generation: a, version: b } : undefined;
    case numberOf.metadata:
      return isGeneration(a) && isUint32(b) && isBytes(c) && c.length <= limits.metadataBytesMax
        ? { kind: 'metadata', generation: a, version: b, bytes: c }
        : undefined;
    case numberOf['cluster-id']:
      return isClusterId(a) ? { kind: 'cluster-id', clusterId: a } : undefined;
    case numberOf.opening: {
      const purpose = isUint32(a) ? openingPurposes[a] : undefined;
      return purpose && isNodeId(b) && isUint32(c)
        ? { kind: 'opening', purpose, target: b, token: c, isDisguised: false }
        : undefined;
    }
    case numberOf['dial-back']:
      return { kind: 'dial-back', isDisguised: false };
    default:
      return undefined;
  }
}

function claimOf(state: MemberState, fields: readonly unknown[], limits: DecodeLimits): Claim | undefined {
  const [, id, address, generation, incarnation, ...rest] = fields;
  if (!isNodeId(id) || !isAddress(address) || !isGeneration(generation) || !isIncarnation(incarnation))
    return undefined;
  const claim = {
    kind: 'claim',
    state,
    id,
    address,
    generation,
    incarnation,
    by: undefined,
    ageS: 0,
    metadata: undefined,
  } as const;
  const [first, second, third] = rest;
  switch (state) {
    case 'alive': {
      const hasMetadata = typeof first === 'number' && (isBytes(second) || isBytes(third));
      if (!hasMetadata) return claim;
      const metadata = claimedMetadataOf(rest, limits);
      return metadata && { ...claim, metadata };
    }
    case 'suspect':
      return isNodeId(first) ? { ...claim, by: first } : undefined;
    case 'dead':
      return isNodeId(first) && isAge(second) ? { ...claim, by: first, ageS: second } : undefined;
    case 'left':
      return isAge(first) ? { ...claim, ageS: first } : undefined;
    default:
      return unreachable(state);
  }
}

/** A value above this node's limit is only announced, like one that is not in the claim. */
function claimedMetadataOf(rest: readonly unknown[], limits: DecodeLimits): ClaimedMetadata | undefined {
  const [version, value, hash] = rest;
  if (!isUint32(version) || version === 0) return undefined;
  if (isBytes(value))
    return value.length <= limits.metadataBytesMax
      ? { version, bytesLength: value.length, bytes: value, hash: undefined }
      : { version, bytesLength: value.length, bytes: undefined, hash: metadataHash(value) };
  const isHashed = isUint32(value) && isBytes(hash) && hash.length === hashBytes;
  return isHashed ? { version, bytesLength: value, bytes: undefined, hash } : undefined;
}

function broadcastOf(fields: readonly unknown[]): BroadcastMessage | undefined {
  const [, origin, high, low, topic, bytes] = fields;
  const isWhole = isNodeId(origin) && isUint32(high) && isUint32(low) && isTopic(topic) && isBytes(bytes);
  return isWhole ? { kind: 'broadcast', origin, high, low, topic, bytes } : undefined;
}

function syncDigestOf(fields: readonly unknown[]): WireMessage | undefined {
  const [, buckets, entries, more] = fields;
  if (
    !isList(buckets, bucketCount, isBucket) ||
    !Array.isArray(entries) ||
    entries.length > messagesPerFrameMax ||
    !isFlag(more)
  )
    return undefined;
  const digest: DigestEntry[] = [];
  for (const entry of entries as unknown[]) {
    if (!Array.isArray(entry)) return undefined;
    const [id, generation, incarnation, state, metadataVersion] = entry as unknown[];
    if (
      !isNodeId(id) ||
      !isGeneration(generation) ||
      !isIncarnation(incarnation) ||
      !isWholeUpTo(state, 3) ||
      !isUint32(metadataVersion)
    )
      return undefined;
    digest.push({ id, generation, incarnation, state: states[state] as MemberState, metadataVersion });
  }
  return { kind: 'sync-digest', buckets, entries: digest, more: more === 1 };
}

export function isTopic(value: unknown): value is string {
  return (
    typeof value === 'string' && value.length > 0 && value.length <= topicBytesMax && utf8Length(value) <= topicBytesMax
  );
}

export function isStreamLimit(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > frameReservedBytes;
}

const isWholeUpTo = (value: unknown, max: number): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max;
const isUint32 = (value: unknown): value is number => isWholeUpTo(value, uint32Max);
const isFlag = (value: unknown): value is 0 | 1 => value === 0 || value === 1;
const isBucket = (value: unknown): value is number => isWholeUpTo(value, bucketCount - 1);
const isAge = (value: unknown): value is number => isWholeUpTo(value, ageSMax);
const isIncarnation = (value: unknown): value is number => isWholeUpTo(value, incarnationMax);
const isGeneration = (value: unknown): value is number => isWholeUpTo(value, generationMax) && value >= 1;

function isList<T>(value: unknown, lengthMax: number, isItem: (item: unknown) => item is T): value is readonly T[] {
  return Array.isArray(value) && value.length <= lengthMax && value.every(isItem);
}

function rejected(reason: Rejection): DecodeOutcome {
  return { kind: 'rejected', reason };
}

function concat(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
