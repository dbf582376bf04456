/** The messages between shared maps, and their codec. See docs/design/protocols.md. */
import type { Instant } from '@engram/kernel';
import { isVersionRange, type VersionRange } from '@engram/kernel/internal/core';
import { isCount } from '@engram/kernel/internal/values';
import { decodeParts, encodePart, packed, unpacked, type Part } from './gossip-messages.js';
import { isMapTree, type RecordId } from './map-trees.js';
import { packRoute, unpackRoute, type PackedRoute, type Route } from './routes.js';
import type { Reading } from './shared-time.js';

export const mapVersions: VersionRange = { min: 1, max: 2 };
/** The first version in which each message has a kind of its own. */
export const realKindsVersion = 2;
/** The largest message that a map takes. It has room for the largest value. */
export const messageBytesMax = 16 * 1024 * 1024;

/** What a map says about itself to a peer that opens or closes. */
export interface Offer {
  /** Names this start of the map. */
  readonly id: string;
  /** Its first tree, which tells the kinds of maps apart. */
  readonly tree: string;
  readonly phase: 'opening' | 'open' | 'closing';
  /** For a map that is opening, whether its file had records. */
  readonly hasRecords: boolean;
  /** Set if it is opening and may get content: the number of other openers between it and that content. */
  readonly distance?: number | undefined;
  /** The `at` of the question. */
  readonly askedAt?: Instant | undefined;
  /** A release before 0.9.0 sends none, and is refused for that. */
  readonly clock?: Reading | undefined;
}

/** Asks for an offer. */
export interface Ask {
  readonly isOpening: boolean;
  /** The monotonic clock of the sender. */
  readonly at?: Instant;
  /** Set by a map that is open. With `news`, its own time has changed, and the receiver asks too. */
  readonly forTime?: 'routine' | 'news' | undefined;
}

/**
 * Says that its sender takes deltas. With `hello`, the receiver is new to it, and answers `welcome`. With a record, it asks
 * for that one whole.
 */
export type Notice = 'hello' | 'welcome' | RecordId;

/** Records that have come the same way. */
export interface Batch {
  readonly route: Route;
  readonly parts: readonly Part[];
}

/**
 * ```text
 * a ── ask ─────▶ b ── offer ───▶ a     b's phase, content and clock
 * a ── read ────▶ b ── page ────▶ a     all records, for a map that opens empty
 * a ── walk ────▶ b ── compare ─▶ a     the differences, in every phase
 * a ◀─ compare ─▶ b                     the exchange of `GossipCore`
 * a ── push ────▶ b ── declined ▶ a     no answer means that b has merged all of it, and is open
 * a ── (other) ─▶ b ── versions ▶ a     b does not speak the version of the message
 * ```
 */
export type MapMessage =
  | { readonly kind: 'versions' }
  | { readonly kind: 'compare'; readonly parts: readonly Part[] }
  | { readonly kind: 'push'; readonly batches: readonly Batch[] }
  /** With `isLasting`, the same records would be declined again. */
  | { readonly kind: 'declined'; readonly isLasting: boolean }
  | { readonly kind: 'notices'; readonly notices: readonly Notice[] }
  | ({ readonly kind: 'ask' } & Ask)
  | ({ readonly kind: 'offer' } & Offer)
  /** `stream` is the id of the asking map. */
  | { readonly kind: 'read'; readonly stream: string; readonly page: number }
  | {
      readonly kind: 'page';
      readonly stream: string;
      readonly page: number;
      readonly isLast: boolean;
      readonly index: string;
      readonly texts: string;
    }
  | { readonly kind: 'walk'; readonly parts: readonly Part[] };

/** A message, and what its sender says about itself. */
export interface Envelope {
  readonly version: number;
  readonly versions: VersionRange;
  /** The largest message that the sender takes, if this one tells it. */
  readonly bytesMax?: number | undefined;
  /**
   * Set for a receiver that may not know yet that the sender's time is ahead of its own. That news is a message of its own, which
   * deadlines can overtake.
   */
  readonly hasStepped: boolean;
  /** `unknown` is a kind that a later release has added, and `too-old` comes from a release before 0.9.0. */
  readonly message: MapMessage | { readonly kind: 'unknown' | 'other-version' | 'too-old' | 'unreadable' };
}

/** A kind travels as its place in this list. */
const kinds = [
  'versions',
  'compare',
  'push',
  'declined',
  'notices',
  'ask',
  'offer',
  'read',
  'page',
  'walk',
] as const satisfies readonly MapMessage['kind'][];

/** A message is `[version, lowest, highest, kind, hasStepped, ...fields]`. The first three stay the same in all later versions. */
const steppedAt = 4;

function envelope(kind: MapMessage['kind'], fields: readonly unknown[]): Uint8Array {
  return packed([realKindsVersion, mapVersions.min, mapVersions.max, kinds.indexOf(kind), false, ...fields]);
}

export const encodeMapMessage = (message: MapMessage): Uint8Array => envelope(message.kind, fieldsOf(message));

/** For parts that are already encoded. */
export const encodeCompare = (parts: readonly Uint8Array[]): Uint8Array => envelope('compare', [parts]);

export const encodePush = (
  batches: readonly (readonly [...route: PackedRoute, parts: readonly Uint8Array[]])[],
): Uint8Array => envelope('push', [batches]);

/** Sets `hasStepped` in a message that this process has encoded. */
export const withStepMark = (bytes: Uint8Array): Uint8Array => packed(unpacked(bytes)!.with(steppedAt, true));

function fieldsOf(message: MapMessage): readonly unknown[] {
  switch (message.kind) {
    case 'versions':
      return [];
    case 'compare':
    case 'walk':
      return [message.parts.map(encodePart)];
    case 'push':
      return [message.batches.map(({ route, parts }) => [...packRoute(route), parts.map(encodePart)])];
    case 'declined':
      return [message.isLasting];
    case 'notices':
      return [
        message.notices.map((notice) => (typeof notice === 'string' ? [notice] : ['lacks', notice.tree, notice.key])),
      ];
    case 'ask':
    case 'offer':
      return [JSON.stringify(message), messageBytesMax];
    case 'read':
      return [message.stream, message.page];
    case 'page':
      return [message.stream, message.page, message.isLast, message.index, message.texts];
  }
}

/** Decodes the items of an untrusted message that begins with its version. Never throws. */
export function decodeEnvelope(items: readonly unknown[]): Envelope {
  const [version, min, max, number, hasStepped, ...fields] = items as [number, ...unknown[]];
  const told = { min, max };
  const versions = isVersionRange(told) ? told : { min: version, max: version };
  if (version !== realKindsVersion) return { version, versions, hasStepped: false, message: { kind: 'other-version' } };
  const kind = isCount(number) ? kinds[number] : undefined;
  const unknown = isCount(number) && kind === undefined;
  const message = (kind && messageOf(kind, fields)) ?? { kind: unknown ? 'unknown' : 'unreadable' };
  const tellsLimit = kind === 'ask' || kind === 'offer';
  const bytesMax = tellsLimit && isCount(fields[1]) ? fields[1] : undefined;
  return { version, versions, bytesMax, hasStepped: hasStepped === true, message };
}

function messageOf(kind: MapMessage['kind'], fields: readonly unknown[]): MapMessage | undefined {
  const [first] = fields;
  switch (kind) {
    case 'versions':
      return { kind };
    case 'compare':
    case 'walk': {
      const parts = Array.isArray(first) ? decodeParts(first) : undefined;
      return parts && { kind, parts };
    }
    case 'push': {
      const batches = Array.isArray(first) ? first.map(batchOf) : undefined;
      return batches?.every((batch) => batch !== undefined) ? { kind, batches } : undefined;
    }
    case 'declined':
      return { kind, isLasting: first === true };
    case 'notices':
      return Array.isArray(first) ? { kind, notices: first.flatMap(noticesOf) } : undefined;
    case 'ask':
    case 'offer': {
      const object = typeof first === 'string' ? objectOf(first) : undefined;
      return object && (kind === 'ask' ? askOf(object) : offerOf(object));
    }
    case 'read':
    case 'page': {
      const [stream, page, isLast, index, texts] = fields;
      if (typeof stream !== 'string' || !isCount(page)) return undefined;
      if (kind === 'read') return { kind, stream, page };
      if (typeof index !== 'string' || typeof texts !== 'string') return undefined;
      return { kind, stream, page, isLast: isLast === true, index, texts };
    }
  }
}

function batchOf(items: unknown): Batch | undefined {
  const [hops, marks, encoded] = Array.isArray(items) ? (items as unknown[]) : [];
  if (!isCount(hops) || typeof marks !== 'string' || !Array.isArray(encoded)) return undefined;
  const parts = decodeParts(encoded);
  return parts && { route: unpackRoute([hops, marks]), parts };
}

/** Empty for a notice that this release does not know. */
function noticesOf(items: unknown): readonly Notice[] {
  const [kind, tree, key] = Array.isArray(items) ? (items as unknown[]) : [];
  if (kind === 'hello' || kind === 'welcome') return [kind];
  return kind === 'lacks' && isMapTree(tree) && typeof key === 'string' ? [{ tree, key }] : [];
}

/** Undefined unless the text is a JSON object. */
export function objectOf(json: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

export function askOf(object: object): MapMessage {
  const { isOpening, at, forTime } = object as Ask;
  return { kind: 'ask', isOpening: isOpening === true, ...(typeof at === 'number' && { at }), forTime };
}

export function offerOf(object: object): MapMessage | undefined {
  const { id, tree, phase, hasRecords, distance, askedAt, clock } = object as Offer;
  if (clock !== undefined && !isReading(clock)) return undefined;
  if (typeof id !== 'string' || typeof tree !== 'string' || typeof phase !== 'string') return undefined;
  return { kind: 'offer', id, tree, phase, hasRecords, distance, askedAt, clock };
}

/** The time of a map must fit into a stamp. */
function isReading(clock: unknown): boolean {
  if (!Array.isArray(clock) || clock.length < 4 || !clock.slice(0, 4).every(Number.isSafeInteger)) return false;
  const [wallMs, offsetMs] = clock as unknown as Reading;
  return [wallMs, wallMs + offsetMs].every((ms) => ms >= 0 && ms < 2 ** 46);
}
