import { isPlainArray } from '@engram/kernel/internal/core';
import { Packr, reserveStartSpace } from '@engram/kernel/internal/packr';
import { isBytes } from '@engram/kernel/internal/realms';
import { isCount } from '@engram/kernel/internal/values';
import type { Position } from '../shipping/epoch-history.js';
import { ackLevels, type AckLevel } from '../shipping/partition-assignment.js';
import { isAppendable } from './entry-forms.js';
import type { AppendRun, WriterHistory } from './recent-appends.js';

/** The route between the sender and the receiver of one replica. Any other route is the number of a stream. */
export const localRoute = 0;

export interface ForwardedAppend {
  readonly serial: number;
  readonly level: AckLevel;
  readonly operation: Uint8Array;
}

const failureReasons = ['overloaded', 'headroom', 'disk', 'disk-in-doubt', 'timeout', 'deposed'] as const;

/** Why the primary has not acknowledged an append. Only after `overloaded`, `headroom` and `disk` is the entry certainly not in the log. */
export interface AppendFailure {
  readonly reason: (typeof failureReasons)[number];
  /** How many replicas are known to have the entry. */
  readonly copies: number;
}

export type ToPrimary =
  /** Ends the earlier session of this route. The primary responds once it takes appends. */
  | { readonly kind: 'open'; readonly session: number; readonly writer: number }
  | { readonly kind: 'appends'; readonly session: number; readonly appends: readonly ForwardedAppend[] };

export type FromPrimary =
  /** No append of an earlier session can get into the log after `end`. */
  | { readonly kind: 'opened'; readonly session: number; readonly end: Position; readonly history: WriterHistory }
  | {
      readonly kind: 'acknowledged';
      readonly session: number;
      readonly serials: readonly number[];
      readonly seqs: readonly number[];
    }
  | ({ readonly kind: 'failed'; readonly session: number; readonly serials: readonly number[] } & AppendFailure)
  /** The appends that have no result were not taken, and the session takes no more. */
  | { readonly kind: 'ended'; readonly session: number };

/** These messages share the stream with those of the shipping core. They begin with "EF", followed by one msgpack array. */
export type ForwardMessage = ToPrimary | FromPrimary;

const magic = [0x45, 0x46] as const;
/** Today's messages nest three arrays deep. The rest is room for further fields. */
const depthMax = 8;
const kinds = {
  open: true,
  appends: true,
  opened: true,
  acknowledged: true,
  failed: true,
  ended: true,
} as const satisfies Record<ForwardMessage['kind'], true>;
const packr = new Packr({ useRecords: false });

export function isForwardMessage(bytes: Uint8Array): boolean {
  return bytes[0] === magic[0] && bytes[1] === magic[1];
}

export function encodeForwardMessage(message: ForwardMessage): Uint8Array {
  const packed = packr.pack([message.kind, message.session, ...fieldsOf(message)], reserveStartSpace + magic.length);
  const bytes = new Uint8Array(packed.buffer, packed.byteOffset, packed.length);
  bytes.set(magic);
  return bytes;
}

/**
 * Undefined if the message is malformed, and `'unknown'` for a kind of a later release. Further fields of any array are skipped.
 * The result shares no memory with `bytes`.
 */
export function decodeForwardMessage(bytes: Uint8Array): ForwardMessage | 'unknown' | undefined {
  if (!isPlainArray(bytes, magic.length, depthMax)) return undefined;
  try {
    return messageOf(packr.unpack(Uint8Array.prototype.slice.call(bytes, magic.length)) as unknown[]);
  } catch {
    return undefined;
  }
}

function fieldsOf(message: ForwardMessage): readonly unknown[] {
  switch (message.kind) {
    case 'open':
      return [message.writer];
    case 'ended':
      return [];
    case 'appends':
      return [message.appends.map(({ serial, level, operation }) => [serial, ackLevels.indexOf(level), operation])];
    case 'opened': {
      const { end, history } = message;
      const runs = history.runs.map(({ serial, epoch, seq, count }) => [serial, epoch, seq, count]);
      return [[end.epoch, end.seq], [history.after, history.to], runs];
    }
    case 'acknowledged':
      return [message.serials, message.seqs];
    case 'failed':
      return [message.serials, message.reason, message.copies];
  }
}

function messageOf([kind, session, first, second, third]: unknown[]): ForwardMessage | 'unknown' | undefined {
  if (typeof kind === 'string' && !Object.hasOwn(kinds, kind)) return 'unknown';
  if (!isCount(session)) return undefined;
  switch (kind) {
    case 'open':
      return isCount(first) ? { kind, session, writer: first } : undefined;
    case 'ended':
      return { kind, session };
    case 'appends': {
      const appends = Array.isArray(first) ? first.map(appendOf) : [undefined];
      return appends.every((append) => append !== undefined) ? { kind, session, appends } : undefined;
    }
    case 'opened': {
      if (!isPair(first) || !isPair(second) || !Array.isArray(third)) return undefined;
      const runs = third.map(runOf);
      if (!runs.every((run) => run !== undefined)) return undefined;
      return {
        kind,
        session,
        end: { epoch: first[0], seq: first[1] },
        history: { after: second[0], to: second[1], runs },
      };
    }
    case 'acknowledged':
      if (!areCounts(first) || !areCounts(second) || first.length !== second.length) return undefined;
      return { kind, session, serials: first, seqs: second };
    case 'failed': {
      const reason = failureReasons.find((known) => known === second);
      if (!areCounts(first) || reason === undefined || !isCount(third)) return undefined;
      return { kind, session, serials: first, reason, copies: third };
    }
    default:
      return undefined;
  }
}

function appendOf(fields: unknown): ForwardedAppend | undefined {
  const [serial, index, operation] = Array.isArray(fields) ? (fields as unknown[]) : [];
  const level = isCount(index) ? ackLevels[index] : undefined;
  if (!isCount(serial) || level === undefined || !isBytes(operation) || !isAppendable(operation)) return undefined;
  return { serial, level, operation };
}

function runOf(fields: unknown): AppendRun | undefined {
  if (!beginsWithCounts(fields, 4)) return undefined;
  const [serial, epoch, seq, count] = fields as [number, number, number, number];
  return { serial, epoch, seq, count };
}

const beginsWithCounts = (value: unknown, length: number): value is unknown[] =>
  Array.isArray(value) && value.length >= length && areCounts(value.slice(0, length));
const isPair = (value: unknown): value is [number, number] => beginsWithCounts(value, 2);
const areCounts = (value: unknown): value is number[] => Array.isArray(value) && value.every(isCount);
