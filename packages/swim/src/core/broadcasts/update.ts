/**
 * Broadcasts travel as requests under a reserved topic. An update has segments of the logs of one or more senders, and
 * the response says where each of these logs ends at the receiver. A segment without entries only asks for that.
 *
 *     member                              member
 *       | --- update(a: 7, 8; b: from 3) -> |
 *       | <-------------- ends(9, 1) ------ |    after its listeners have run
 *       | --- update(b: 1, 2) ------------> |
 *
 * Release 0.6.0 takes an update for a malformed batch, and responds with the receipt `failed`.
 */
import { isNodeId, type NodeId } from '@engram/kernel';
import { isBytes } from '@engram/kernel/internal/realms';
import { isTopic } from '../codec.js';
import { isWhole, pack, unpack, type Broadcast } from './batch.js';

export interface SegmentEntry extends Broadcast {
  /** Members share no clock, so times travel as ages. */
  readonly ageMs: number;
}

/** Consecutive broadcasts of one process. */
export interface Segment {
  readonly origin: NodeId;
  /** Random for each process of the origin. Two starts within a second may share a generation. */
  readonly session: number;
  /** The sequence number of the first entry. */
  readonly first: number;
  /** Present if everything before `first` was dropped: the age of the last such broadcast. */
  readonly droppedAgeMs: number | undefined;
  /** The length of the arc in which the receiver passes this log on. Absent in a repair, which does not change it. */
  readonly arc: number | undefined;
  readonly entries: readonly SegmentEntry[];
}

/** `batches`: the member runs release 0.6.0. `gossip`: it runs an earlier one, or the membership core alone. */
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
export const segmentBytesMax = 112;

/** The first item of an update and of its response. */
const format = 2;
const absent = -1;
const segmentFields = 6;
const entryFields = 3;

export function encodeUpdate(segments: readonly Segment[]): Uint8Array {
  const items: unknown[] = [format];
  for (const { origin, session, first, droppedAgeMs, arc, entries } of segments) {
    items.push(origin, session, first, droppedAgeMs ?? absent, arc ?? absent, entries.length);
    for (const { ageMs, topic, bytes } of entries) items.push(ageMs, topic, bytes);
  }
  return pack(items);
}

/** Reads the untrusted items of a request. Never throws. The payloads share their memory with the request. */
export function readUpdate(items: readonly unknown[]): Segment[] | undefined {
  if (items[0] !== format) return undefined;
  const segments: Segment[] = [];
  for (let at = 1; at < items.length; ) {
    const segment = readSegment(items, at);
    if (!segment) return undefined;
    segments.push(segment);
    at += segmentFields + entryFields * segment.entries.length;
  }
  return segments;
}

export function encodeEnds(ends: readonly number[]): Uint8Array {
  return pack([format, ...ends]);
}

export function decodeUpdateResult(encoded: Uint8Array): UpdateResult {
  const [head, ...ends] = unpack(encoded);
  if (head === 'failed') return 'batches';
  return head === format && ends.every(isEnd) ? ends : 'failed';
}

function readSegment(items: readonly unknown[], start: number): Segment | undefined {
  const [origin, session, first, dropped, arc, count] = items.slice(start, start + segmentFields);
  if (!isNodeId(origin) || !isWhole(session) || !isWhole(first) || !isWhole(count)) return undefined;
  if (!isWholeOrAbsent(dropped) || !isWholeOrAbsent(arc) || !isWhole(first + count)) return undefined;
  const entries: SegmentEntry[] = [];
  for (let at = start + segmentFields; entries.length < count; at += entryFields) {
    const ageMs = items[at];
    const topic = items[at + 1];
    const bytes = items[at + 2];
    if (!isWhole(ageMs) || !isTopic(topic) || !isBytes(bytes)) return undefined;
    entries.push({ ageMs, topic, bytes });
  }
  return { origin, session, first, droppedAgeMs: unlessAbsent(dropped), arc: unlessAbsent(arc), entries };
}

function isEnd(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

function isWholeOrAbsent(value: unknown): value is number {
  return value === absent || isWhole(value);
}

function unlessAbsent(value: number): number | undefined {
  return value === absent ? undefined : value;
}
