/**
 * Broadcasts travel as requests under a reserved topic. An update has segments of the logs of one or more senders, and
 * the response says where each of these logs ends at the receiver. A segment without entries only asks for that.
 *
 *     member                              member
 *       | --- update(a: 7, 8; b: from 3) -> |
 *       | <-------------- ends(9, 1) ------ |    after its listeners have run
 *       | --- update(b: 1, 2) ------------> |
 *
 * The first item of both is the format. A member responds to an update that it cannot read with the single item `failed`.
 * Both are flat arrays, so a further field is a nested array, which the decoder skips wherever it is.
 */
import type { NodeId } from '@engram/kernel';
import { isNodeId } from '@engram/kernel/internal/core';
import { Packr } from '@engram/kernel/internal/packr';
import { isBytes } from '@engram/kernel/internal/realms';
import { isTopic, unpackArray } from '../transport/codec.js';
import type { Identity } from '../membership/member.js';

export const updateTopic = '\0engram.broadcasts';

export interface Broadcast {
  readonly topic: string;
  readonly bytes: Uint8Array;
  /** The payload was left out for a member that does not take its size. Only version 3 and later read such an entry. */
  readonly isOmitted?: boolean | undefined;
}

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
  /** Absent in a log that a member of release 0.8.0 has got from an older one. It may offer that log for days. */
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

export interface Limit {
  readonly limitedBy: NodeId;
  readonly bytesMax: number;
}

export interface UpdateResponse {
  readonly result: UpdateResult;
  readonly status?: Status | undefined;
  /** The call has failed because no process listens at the member's address. */
  readonly isRefused?: boolean;
  /** The member has told its terms, so it reads omitted entries. */
  readonly hasTerms?: boolean;
  /** The update was not sent, because the member or its relay does not take its size. */
  readonly limit?: Limit | undefined;
}

/**
 * What became of an update: the end of each of its logs at the receiver, or why there is none. `gossip`: the member runs
 * the membership core alone. `unreadable`: it does not know the format.
 */
export type UpdateResult = readonly number[] | 'gossip' | 'unreadable' | 'failed';

/**
 * In place of an end: the tree is still bringing this log, so a repair would only repeat it. The result is negative,
 * and this function turns it back into the end.
 */
export function askLater(end: number): number {
  return -1 - end;
}

/** How much larger than the largest payload an update may be. It is within `frameReservedBytes`. */
export const updateOverheadBytes = 2_048;

/** An upper bound of what a segment without entries adds to an update. */
export const segmentBytesMax = 136;

/** An upper bound of what a broadcast adds to an update. */
export function encodedBytesMax({ topic, bytes }: Broadcast): number {
  return 3 * topic.length + bytes.length + 16;
}

const packr = new Packr({ useRecords: false });
const format = 3;
const absent = -1;
const nothing = new Uint8Array(0);
const segmentFields = 9;
const entryFields = 3;
const segmentKinds = { plain: 0, skipped: 1, backfill: 2 } as const;

export function encodeUpdate(segments: readonly Segment[]): Uint8Array {
  const items: unknown[] = [format];
  for (const segment of segments) {
    const { origin, session, version, first, droppedAgeMs, arc, entries } = segment;
    items.push(origin, session, first, droppedAgeMs ?? absent, arc ?? absent, entries.length);
    items.push(version?.generation ?? absent, version?.incarnation ?? 0, kindOf(segment));
    for (const { ageMs, topic, bytes, isOmitted } of entries) items.push(ageMs, topic, isOmitted ? absent : bytes);
  }
  return packr.pack(items);
}

function kindOf({ isSkipped, isBackfill }: Segment): number {
  if (isBackfill) return segmentKinds.backfill;
  return isSkipped ? segmentKinds.skipped : segmentKinds.plain;
}

/** Reads an untrusted request. Never throws. The payloads share their memory with the request. */
export function decodeUpdate(encoded: Uint8Array): Segment[] | undefined {
  const items = unpack(encoded);
  if (items[0] !== format) return undefined;
  const segments: Segment[] = [];
  for (let at = 1; at < items.length;) {
    const segment = readSegment(items, at);
    if (!segment) return undefined;
    const isKnown = (items[at + segmentFields - 1] as number) <= segmentKinds.backfill;
    segments.push(isKnown ? segment : questionAbout(segment));
    at += segmentFields + entryFields * segment.entries.length;
  }
  return segments;
}

/** Takes the place of a segment of an unknown kind, because the response has an end for each segment. */
function questionAbout({ origin, session }: Segment): Segment {
  return { origin, session, first: 0, droppedAgeMs: undefined, arc: undefined, entries: [] };
}

export function encodeResponse(ends: readonly number[], status: Status): Uint8Array {
  return packr.pack([
    format,
    Math.ceil(status.joinedAgoMs),
    Number(status.isPartial),
    Number(status.isLeaving),
    ...ends,
  ]);
}

export function encodeUnreadable(): Uint8Array {
  return packr.pack(['failed']);
}

export function decodeResponse(encoded: Uint8Array): UpdateResponse {
  const [head, ...numbers] = unpack(encoded);
  if (head === 'failed') return { result: 'unreadable' };
  if (!numbers.every(isEnd)) return { result: 'failed' };
  const [joinedAgoMs, partial, leaving, ...ends] = numbers;
  if (head !== format || !isWhole(joinedAgoMs) || !isFlag(partial) || !isFlag(leaving)) return { result: 'failed' };
  return { result: ends, status: { joinedAgoMs, isPartial: partial === 1, isLeaving: leaving === 1 } };
}

function readSegment(items: readonly unknown[], start: number): Segment | undefined {
  const fields = items.slice(start, start + segmentFields);
  const [origin, session, first, dropped, arc, count, generation, incarnation, kind] = fields;
  if (!isWholeOrAbsent(generation) || !isWhole(incarnation) || !isWhole(kind)) return undefined;
  if (!isNodeId(origin) || !isWhole(session) || !isWhole(first) || !isWhole(count)) return undefined;
  if (!isWholeOrAbsent(dropped) || !isWholeOrAbsent(arc) || !isWhole(first + count)) return undefined;
  const entries: SegmentEntry[] = [];
  for (let at = start + segmentFields; entries.length < count; at += entryFields) {
    const ageMs = items[at];
    const topic = items[at + 1];
    const bytes = items[at + 2];
    if (!isWhole(ageMs) || !isTopic(topic)) return undefined;
    if (isBytes(bytes)) entries.push({ ageMs, topic, bytes });
    else if (bytes === absent) entries.push({ ageMs, topic, bytes: nothing, isOmitted: true });
    else return undefined;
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

/** The items of an untrusted array, without further fields. None if the bytes are anything else. */
function unpack(encoded: Uint8Array): readonly unknown[] {
  const items = unpackArray(encoded) ?? [];
  return items.some(Array.isArray) ? items.filter((item) => !Array.isArray(item)) : items;
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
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
