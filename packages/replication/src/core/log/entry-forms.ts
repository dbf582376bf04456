/**
 * The forms of an entry of `openLog`. The operation that the shipping core stores is a record, optionally behind an envelope.
 * Numbers are little-endian.
 *
 * ```text
 * entry      00  bytes                                 the only form of format 2
 * list       01  u32 count  (u32 length  bytes)*
 * control    02  bytes                                 readers never see it
 * filler     03
 * envelope   04  u8 isWeak  u48 writer  u48 serial  u32 uncommitted  record
 * ```
 *
 * A list of n entries is stored as n - 1 fillers, which take its first positions, and one record with all the bytes. So the log has
 * either the whole list or nothing of it, wherever a crash or a promotion cuts it off.
 */
import { EngramError } from '@engram/kernel';
import type { LogEntry } from '../entry.js';
import { readPayload } from '../shipping/payload.js';
import type { Slabs } from './slabs.js';

const tags = { entry: 0, list: 1, control: 2, filler: 3, envelope: 4 } as const;
const offsets = { isWeak: 1, writer: 2, serial: 8, uncommitted: 14, record: 18 } as const;
const countBytes = 4;

export const listEntriesMax = 10_000;
export const filler: Uint8Array = Uint8Array.of(tags.filler);

/** Who has appended a record, and how. */
export interface Envelope {
  /** Whether it is acknowledged before a quorum has it. */
  readonly isWeak: boolean;
  /** A random number for each opening of a replica. */
  readonly writer: number;
  /** Counts the appends of the writer. */
  readonly serial: number;
}

/** One entry of the user. */
export interface UserEntry {
  readonly seq: number;
  /** Shares memory with the stored entry. */
  readonly bytes: Uint8Array;
  /** Where a rescued entry was first written. */
  readonly firstSeq: number | undefined;
}

export type EntryContent =
  /** A list also has entries before the `seq` at which it is stored. */
  | { readonly kind: 'entries'; readonly entries: readonly UserEntry[] }
  | { readonly kind: 'control'; readonly bytes: Uint8Array }
  /** The opening of an epoch, or a filler. */
  | { readonly kind: 'nothing' };

const nothing: EntryContent = { kind: 'nothing' };

/** Copies the bytes into an operation with a blank envelope. */
export function encodeEntry(bytes: Uint8Array, slabs?: Slabs): Uint8Array {
  return withBody(tags.entry, bytes, slabs);
}

export function encodeControl(bytes: Uint8Array): Uint8Array {
  return withBody(tags.control, bytes);
}

export function encodeList(entries: readonly Uint8Array[]): Uint8Array {
  const bodyBytes = entries.reduce((sum, { length }) => sum + countBytes + length, countBytes);
  const operation = allocate(tags.list, bodyBytes);
  let at = writeNumber(operation, offsets.record + 1, countBytes, entries.length);
  for (const bytes of entries) {
    at = writeNumber(operation, at, countBytes, bytes.length);
    operation.set(bytes, at);
    at += bytes.length;
  }
  return operation;
}

/** @throws EngramError `log_damaged` for a form that this release does not know */
export function decodeEntry({ seq, payload }: Pick<LogEntry, 'seq' | 'payload'>): EntryContent {
  const read = readPayload(payload);
  if (read.kind === 'epoch-open') return nothing;
  const { operation } = read;
  const firstSeq = read.kind === 'reappended' ? read.original.seq : undefined;
  const at = recordOffset(operation);
  switch (operation[at]) {
    case tags.entry:
      return { kind: 'entries', entries: [{ seq, bytes: operation.subarray(at + 1), firstSeq }] };
    case tags.list:
      return { kind: 'entries', entries: decodeList(operation.subarray(at + 1), seq, firstSeq) };
    case tags.control:
      return { kind: 'control', bytes: operation.subarray(at + 1) };
    case tags.filler:
      return nothing;
    default:
      throw new EngramError('log_damaged', `entry ${seq} of the log has the unknown form ${operation[at]}`, {
        hint: 'Open the log with the release that wrote it.',
      });
  }
}

export function writeEnvelope(operation: Uint8Array, { isWeak, writer, serial }: Envelope): void {
  operation[offsets.isWeak] = Number(isWeak);
  writeNumber(operation, offsets.writer, 6, writer);
  writeNumber(operation, offsets.serial, 6, serial);
}

/** Undefined for a filler, and for an entry of format 2. */
export function envelopeOf(operation: Uint8Array): Envelope | undefined {
  if (operation[0] !== tags.envelope) return undefined;
  return {
    isWeak: operation[offsets.isWeak] === 1,
    writer: readNumber(operation, offsets.writer, 6),
    serial: readNumber(operation, offsets.serial, 6),
  };
}

/** The primary notes how far the entry is beyond the last committed one. */
export function writeUncommitted(operation: Uint8Array, entries: number): void {
  if (operation[0] === tags.envelope) writeNumber(operation, offsets.uncommitted, 4, entries);
}

/** The last entry that was committed when the primary wrote this one. 0 if the entry does not tell. */
export function committedBefore({ seq, payload }: Pick<LogEntry, 'seq' | 'payload'>): number {
  return payload[0] === tags.envelope ? seq - readNumber(payload, offsets.uncommitted, 4) : 0;
}

/** For a single entry, the result is its form in format 2. */
export function withoutEnvelope(operation: Uint8Array): Uint8Array {
  return operation.subarray(recordOffset(operation));
}

export function kindOf(operation: Uint8Array): 'entry' | 'list' | 'control' | 'filler' | undefined {
  return recordKinds[operation[recordOffset(operation)]!];
}

/** How many fillers must precede the operation. */
export function fillersOf(operation: Uint8Array): number {
  const at = recordOffset(operation);
  return operation[at] === tags.list ? readNumber(operation, at + 1, countBytes) - 1 : 0;
}

/** Whether an operation that another replica has forwarded is one that it can have encoded. */
export function isAppendable(operation: Uint8Array): boolean {
  if (operation[0] !== tags.envelope) return false;
  const kind = kindOf(operation);
  if (kind !== 'list') return kind === 'entry' || kind === 'control';
  const fillers = fillersOf(operation);
  return fillers >= 0 && fillers < listEntriesMax;
}

const recordKinds = ['entry', 'list', 'control', 'filler'] as const;

const recordOffset = (operation: Uint8Array): number => (operation[0] === tags.envelope ? offsets.record : 0);

function decodeList(body: Uint8Array, lastSeq: number, firstSeqOfLast: number | undefined): UserEntry[] {
  const entries: UserEntry[] = [];
  let at = countBytes;
  for (let later = readNumber(body, 0, countBytes) - 1; later >= 0; later--) {
    const start = at + countBytes;
    at = start + readNumber(body, at, countBytes);
    const firstSeq = firstSeqOfLast === undefined ? undefined : firstSeqOfLast - later;
    entries.push({ seq: lastSeq - later, bytes: body.subarray(start, at), firstSeq });
  }
  return entries;
}

function withBody(tag: number, body: Uint8Array, slabs?: Slabs): Uint8Array {
  const operation = allocate(tag, body.length, slabs);
  operation.set(body, offsets.record + 1);
  return operation;
}

function allocate(tag: number, bodyBytes: number, slabs?: Slabs): Uint8Array {
  const length = offsets.record + 1 + bodyBytes;
  const operation = slabs?.allocate(length) ?? new Uint8Array(length);
  operation[0] = tags.envelope;
  operation[offsets.record] = tag;
  return operation;
}

// Every entry passes here several times, and a DataView for each would cost more than the rest.
function readNumber(bytes: Uint8Array, at: number, length: number): number {
  let number = 0;
  for (let index = length - 1; index >= 0; index--) number = number * 256 + bytes[at + index]!;
  return number;
}

/** Returns the offset behind the number. */
function writeNumber(bytes: Uint8Array, at: number, length: number, number: number): number {
  let rest = number;
  for (let index = 0; index < length; index++) {
    bytes[at + index] = rest % 256;
    rest = Math.floor(rest / 256);
  }
  return at + length;
}
