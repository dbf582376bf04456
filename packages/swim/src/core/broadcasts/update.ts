/**
 * Broadcasts travel as requests under a reserved topic. An update has segments of the logs of one or more senders, and
 * the response says where each of these logs ends at the receiver. A segment without entries only asks for that.
 *
 *     member                              member
 *       | --- update(a: 7, 8; b: from 3) -> |
 *       | <-------------- ends(9, 1) ------ |    after its listeners have run
 *       | --- update(b: 1, 2) ------------> |
 *
 * A member takes an unknown format for a malformed batch, and responds with the receipt `failed`. So a sender tries
 * format 3, then format 2 of release 0.7.0, and then the batches of release 0.6.0. Format 2 has no `version`, no
 * `isSkipped`, no `isBackfill` and no `Status`.
 */
import { isNodeId, type NodeId } from '@engram/kernel';
import { isBytes } from '@engram/kernel/internal/realms';
import { isTopic } from '../transport/codec.js';
import type { Identity } from '../membership/member.js';
import { isWhole, pack, unpack, type Broadcast } from './batch.js';

export interface SegmentEntry extends Broadcast {
  /** Members share no clock, so times travel as ages. */
  readonly ageMs: number;
}

/** Orders the processes of one name. A process whose clock was set back shares its predecessor's generation. */
export type OriginVersion = Pick<Identity, 'generation' | 'incarnation'>;

export function compareVersions(a: OriginVersion, b: OriginVersion): number {
  return a.generation - b.generation || a.incarnation - b.incarnation;
}

/** Consecutive broadcasts of one process. */
export interface Segment {
  readonly origin: NodeId;
  /** Random for each process of the origin. Two starts within a second may share a generation. */
  readonly session: number;
  /** Absent if a member of release 0.7.0 has sent the log or passed it on. */
  readonly version?: OriginVersion | undefined;
  /** The sequence number of the first entry. */
  readonly first: number;
  /** Present if everything before `first` was dropped: the age of the last such broadcast. */
  readonly droppedAgeMs: number | undefined;
  /** The broadcasts before `first` are left out because they are older than the receiver's join. Others still keep them. */
  readonly isSkipped?: boolean | undefined;
  /** The entries precede the receiver's copy. The response says where that copy begins, instead of where it ends. */
  readonly isBackfill?: boolean | undefined;
  /** The length of the arc in which the receiver passes this log on. Absent in a repair, which does not change it. */
  readonly arc: number | undefined;
  readonly entries: readonly SegmentEntry[];
}

/** What a member says about itself in each response. */
export interface Status {
  readonly joinedAgoMs: number;
  /** It has skipped broadcasts that other members still keep, so it cannot repair those. */
  readonly isPartial: boolean;
  readonly isLeaving: boolean;
}

export interface UpdateResponse {
  readonly result: UpdateResult;
  readonly status?: Status | undefined;
  /** The call has failed because no process listens at the member's address. */
  readonly isRefused?: boolean;
}

/** The first item of an update and of its response. */
export type UpdateFormat = 2 | 3;

/** `batches`: the member runs release 0.6.0. `gossip`: it runs the membership core alone. */
export type EarlierForm = 'batches' | 'gossip';

/** What became of an update: the end of each of its logs at the receiver, or why there is none. */
export type UpdateResult = readonly number[] | EarlierForm | 'failed';

/**
 * In place of an end: the tree is still bringing this log, so a repair would only repeat it. The result is negative,
 * and this function turns it back into the end.
 */
export function askLater(end: number): number {
  return -1 - end;
}

/** An upper bound of what a segment without entries adds to an update. */
export const segmentBytesMax = 136;

const absent = -1;
const segmentFields = { 2: 6, 3: 9 } as const;
const entryFields = 3;
const segmentKinds = { plain: 0, skipped: 1, backfill: 2 } as const;

export function encodeUpdate(segments: readonly Segment[], format: UpdateFormat = 3): Uint8Array {
  const items: unknown[] = [format];
  for (const segment of segments) {
    const { origin, session, version, first, droppedAgeMs, arc, entries } = segment;
    items.push(origin, session, first, droppedAgeMs ?? absent, arc ?? absent, entries.length);
    if (format === 3) items.push(version?.generation ?? absent, version?.incarnation ?? 0, kindOf(segment));
    for (const { ageMs, topic, bytes } of entries) items.push(ageMs, topic, bytes);
  }
  return pack(items);
}

function kindOf({ isSkipped, isBackfill }: Segment): number {
  if (isBackfill) return segmentKinds.backfill;
  return isSkipped ? segmentKinds.skipped : segmentKinds.plain;
}

export function formatOf([head]: readonly unknown[]): UpdateFormat | undefined {
  return head === 2 || head === 3 ? head : undefined;
}

/** Reads the untrusted items of a request. Never throws. The payloads share their memory with the request. */
export function readUpdate(items: readonly unknown[]): Segment[] | undefined {
  const format = formatOf(items);
  if (!format) return undefined;
  const segments: Segment[] = [];
  for (let at = 1; at < items.length; ) {
    const segment = readSegment(items, at, format);
    if (!segment) return undefined;
    segments.push(segment);
    at += segmentFields[format] + entryFields * segment.entries.length;
  }
  return segments;
}

export function encodeResponse(ends: readonly number[], status: Status, format: UpdateFormat): Uint8Array {
  if (format === 2) return pack([format, ...ends]);
  return pack([format, Math.ceil(status.joinedAgoMs), Number(status.isPartial), Number(status.isLeaving), ...ends]);
}

export function decodeResponse(encoded: Uint8Array): UpdateResponse {
  const [head, ...numbers] = unpack(encoded);
  if (head === 'failed') return { result: 'batches' };
  if (!numbers.every(isEnd)) return { result: 'failed' };
  if (head === 2) return { result: numbers };
  const [joinedAgoMs, partial, leaving, ...ends] = numbers;
  if (head !== 3 || !isWhole(joinedAgoMs) || !isFlag(partial) || !isFlag(leaving)) return { result: 'failed' };
  return { result: ends, status: { joinedAgoMs, isPartial: partial === 1, isLeaving: leaving === 1 } };
}

function readSegment(items: readonly unknown[], start: number, format: UpdateFormat): Segment | undefined {
  const fields = items.slice(start, start + segmentFields[format]);
  const [origin, session, first, dropped, arc, count] = fields;
  const [generation, incarnation, kind] = format === 3 ? fields.slice(segmentFields[2]) : [absent, 0, 0];
  if (!isWholeOrAbsent(generation) || !isWhole(incarnation) || !isWhole(kind) || kind > segmentKinds.backfill)
    return undefined;
  if (!isNodeId(origin) || !isWhole(session) || !isWhole(first) || !isWhole(count)) return undefined;
  if (!isWholeOrAbsent(dropped) || !isWholeOrAbsent(arc) || !isWhole(first + count)) return undefined;
  const entries: SegmentEntry[] = [];
  for (let at = start + segmentFields[format]; entries.length < count; at += entryFields) {
    const ageMs = items[at];
    const topic = items[at + 1];
    const bytes = items[at + 2];
    if (!isWhole(ageMs) || !isTopic(topic) || !isBytes(bytes)) return undefined;
    entries.push({ ageMs, topic, bytes });
  }
  return {
    origin,
    session,
    version: generation === absent ? undefined : { generation, incarnation },
    first,
    droppedAgeMs: unlessAbsent(dropped),
    ...(kind === segmentKinds.skipped && { isSkipped: true }),
    ...(kind === segmentKinds.backfill && { isBackfill: true }),
    arc: unlessAbsent(arc),
    entries,
  };
}

function isEnd(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

function isFlag(value: unknown): value is 0 | 1 {
  return value === 0 || value === 1;
}

function isWholeOrAbsent(value: unknown): value is number {
  return value === absent || isWhole(value);
}

function unlessAbsent(value: number): number | undefined {
  return value === absent ? undefined : value;
}
