import { unreachable, type Hlc } from '@engram/kernel';
import { hlcFromBigInt, isClusterId, isNodeId, isPlainArray } from '@engram/kernel/internal/core';
import { inThisRealm, isBytes } from '@engram/kernel/internal/realms';
import { Packr, reserveStartSpace } from '@engram/kernel/internal/packr';
import { epochHistoryProblem, epochStartsMax, type EpochStart } from './epoch-history.js';
import { reappendedRangesMax, type ReappendedRange } from './diverged-entries.js';
import {
  protocolVersion,
  refusalReasons,
  type EntryGroup,
  type GoodbyeReason,
  type HeartbeatItem,
  type EpochHistoryItem,
  type OfferedEntry,
  type PositionItem,
  type SnapshotResume,
  type WireEntry,
  type WireMessage,
} from './wire.js';

/**
 * The result of decoding a message. A message consists of "ER", one version byte, and one msgpack array that starts
 * with the number of the message kind. Another version is detected at the third byte, before anything is parsed.
 * Further fields of a message or of an item are skipped. An absent optional field before them is nil.
 */
export type DecodeOutcome =
  | { readonly kind: 'message'; readonly message: WireMessage }
  /** A kind of message that a later release has added. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'other-version'; readonly theirs: number }
  | { readonly kind: 'malformed'; readonly reason: string };

const magic = [0x45, 0x52] as const;
const headerBytes = 3;
/** Maximum nesting: message, list of groups, group, list of entries, entry, and room for further fields. */
const depthMax = 8;
/** Maximum size of a message. It holds one entry with the largest payload that the log accepts, and some overhead. */
export const messageBytesMax = 5 * 1024 * 1024;
/**
 * Maximum number of items in a message. Partition numbers are below it, so one message can name every partition once.
 */
export const itemsMax = 65_536;
export const storageIdBytesMax = 64;
export const cursorBytesMax = 256;

const packr = new Packr({ useRecords: false });
const numberOf = {
  hello: 0,
  goodbye: 1,
  'epoch-histories': 2,
  positions: 3,
  entries: 4,
  appended: 5,
  refused: 6,
  fence: 7,
  fenced: 8,
  offer: 9,
  offered: 10,
  'snapshot-begin': 11,
  'snapshot-chunk': 12,
  'snapshot-end': 13,
  'snapshot-ack': 14,
  heartbeat: 15,
  'check-epoch': 16,
  'epoch-checked': 17,
} as const satisfies Record<WireMessage['kind'], number>;
const numberMax = Math.max(...Object.values(numberOf));
const goodbyeReasons: readonly GoodbyeReason[] = [
  'other-cluster',
  'other-version',
  'same-node',
  'malformed',
  'other-node',
];
const snapshotOutcomes = ['ok', 'corrupt', 'unexpected'] as const;

/** Encodes a message, version first. */
export function encodeMessage(message: WireMessage): Uint8Array {
  const packed = packr.pack(fieldsOf(message), reserveStartSpace + headerBytes);
  const bytes = new Uint8Array(packed.buffer, packed.byteOffset, packed.length);
  [bytes[0], bytes[1], bytes[2]] = [magic[0], magic[1], protocolVersion];
  return bytes;
}

/** Decodes a message. Never throws. The result shares no memory with `bytes`. */
export function decodeMessage(bytes: Uint8Array): DecodeOutcome {
  if (bytes.length < headerBytes || bytes[0] !== magic[0] || bytes[1] !== magic[1])
    return malformed('not a message of replication');
  if (bytes[2] !== protocolVersion) return { kind: 'other-version', theirs: bytes[2] as number };
  if (bytes.length > messageBytesMax) return malformed('longer than allowed');
  if (!isPlainArray(bytes, headerBytes, depthMax)) return malformed('not one whole plain array');
  let items: readonly unknown[];
  try {
    // Copy the bytes, because the decoder returns views of its input and transports reuse their buffers. The
    // `slice` of a Buffer would not copy them.
    items = packr.unpack(Uint8Array.prototype.slice.call(bytes, headerBytes)) as unknown[];
  } catch {
    return malformed('not decodable');
  }
  if (isSeq(items[0]) && items[0] > numberMax) return { kind: 'unknown' };
  const message = messageOf(items);
  return message ? { kind: 'message', message } : malformed('invalid fields');
}

function malformed(reason: string): DecodeOutcome {
  return { kind: 'malformed', reason };
}

function fieldsOf(message: WireMessage): readonly unknown[] {
  const n = numberOf[message.kind];
  switch (message.kind) {
    case 'hello':
      return [n, message.clusterId, message.nodeId, message.storageId];
    case 'goodbye':
      return [n, goodbyeReasons.indexOf(message.reason), message.ours, message.theirs];
    case 'epoch-histories':
      return [n, message.items.map((i) => [i.partition, i.epoch, i.seq, i.committed, stepFields(i.lineage)])];
    case 'positions':
      return [
        n,
        message.items.map((i) => [
          i.partition,
          i.epoch,
          i.seq,
          i.resume ? [i.resume.at.epoch, i.resume.at.seq, i.resume.cursor, i.resume.chunks, i.resume.checksum] : null,
          ...(i.needsSnapshot ? [1] : []),
        ]),
      ];
    case 'entries':
      return [
        n,
        message.groups.map((g) => [
          g.partition,
          g.epoch,
          g.firstSeq,
          g.previousEpoch,
          g.committed,
          g.entries.map(entryFields),
          ...(g.durable === undefined ? [] : [g.durable]),
        ]),
      ];
    case 'appended':
      return [n, message.items.map((i) => [i.partition, i.epoch, i.seq])];
    case 'refused':
      return [
        n,
        message.partition,
        message.epoch,
        refusalReasons.indexOf(message.reason),
        message.promised,
        message.seq,
      ];
    case 'fence':
      return [n, message.partition, message.epoch];
    case 'fenced':
      return [
        n,
        message.partition,
        message.epoch,
        message.granted ? 1 : 0,
        message.promised,
        message.seq,
        stepFields(message.lineage),
      ];
    case 'offer':
      return [n, message.partition, message.epoch, message.id, message.entries.map((e) => [...entryFields(e), e.seq])];
    case 'offered':
    case 'check-epoch':
    case 'epoch-checked':
      return [n, message.partition, message.epoch, message.id];
    case 'snapshot-begin':
      return [
        n,
        message.partition,
        message.epoch,
        message.seq,
        stepFields(message.lineage),
        message.takenUp.map((t) => [t.epoch, t.from, t.to, t.at]),
        message.cursor,
      ];
    case 'snapshot-chunk':
      return [n, message.partition, message.epoch, message.cursor, message.next, message.bytes, message.checksum];
    case 'snapshot-end':
      return [n, message.partition, message.epoch, message.chunks, message.checksum];
    case 'snapshot-ack':
      return [n, message.partition, message.epoch, message.cursor, snapshotOutcomes.indexOf(message.outcome)];
    case 'heartbeat':
      return [n, message.items.map((i) => [i.partition, i.epoch, i.committed, i.seq])];
    default:
      return unreachable(message);
  }
}

function stepFields(steps: readonly EpochStart[]): readonly unknown[] {
  return steps.map(({ epoch, firstSeq }) => [epoch, firstSeq]);
}

/** A timestamp is encoded as two 32-bit halves, because plain msgpack arrays have no 64-bit integers. */
function entryFields(entry: WireEntry): readonly unknown[] {
  return [
    entry.epoch,
    Number(entry.hlc >> 32n),
    Number(entry.hlc & 0xffff_ffffn),
    entry.origin,
    inThisRealm(entry.payload),
    entry.checksum,
  ];
}

function messageOf([number, a, b, c, d, e, f]: readonly unknown[]): WireMessage | undefined {
  switch (number) {
    case numberOf.hello:
      return isClusterId(a) && isNodeId(b) && isText(c, storageIdBytesMax)
        ? { kind: 'hello', clusterId: a, nodeId: b, storageId: c }
        : undefined;
    case numberOf.goodbye: {
      const reason = goodbyeReasons[a as number];
      return reason && isText(b, 256) && isText(c, 256) ? { kind: 'goodbye', reason, ours: b, theirs: c } : undefined;
    }
    case numberOf['epoch-histories']:
      return withItems(a, lineageItemOf, (items) => ({ kind: 'epoch-histories', items }));
    case numberOf.positions:
      return withItems(a, positionItemOf, (items) => ({ kind: 'positions', items }));
    case numberOf.entries:
      return withItems(a, groupOf, (groups) => ({ kind: 'entries', groups }));
    case numberOf.appended:
      return withItems(a, appendedOf, (items) => ({ kind: 'appended', items }));
    case numberOf.heartbeat:
      return withItems(a, heartbeatItemOf, (items) => ({ kind: 'heartbeat', items }));
    case numberOf.refused: {
      const reason = refusalReasons[c as number];
      return isPartition(a) && isEpoch(b) && reason && isSeq(d) && isSeq(e)
        ? { kind: 'refused', partition: a, epoch: b, reason, promised: d, seq: e }
        : undefined;
    }
    case numberOf.fence:
      return isPartition(a) && isEpoch(b) ? { kind: 'fence', partition: a, epoch: b } : undefined;
    case numberOf.fenced: {
      const lineage = stepsOf(f, e);
      return isPartition(a) && isEpoch(b) && isFlag(c) && isSeq(d) && isSeq(e) && lineage
        ? { kind: 'fenced', partition: a, epoch: b, granted: c === 1, promised: d, seq: e, lineage }
        : undefined;
    }
    case numberOf.offer:
      return isPartition(a) && isEpoch(b) && isSeq(c)
        ? withItems(d, offeredEntryOf, (entries) => ({
            kind: 'offer',
            partition: a,
            epoch: b,
            id: c,
            entries,
          }))
        : undefined;
    case numberOf.offered:
      return isPartition(a) && isEpoch(b) && isSeq(c) ? { kind: 'offered', partition: a, epoch: b, id: c } : undefined;
    case numberOf['check-epoch']:
    case numberOf['epoch-checked']:
      return isPartition(a) && isEpoch(b) && isSeq(c)
        ? { kind: number === numberOf['check-epoch'] ? 'check-epoch' : 'epoch-checked', partition: a, epoch: b, id: c }
        : undefined;
    case numberOf['snapshot-begin']: {
      const lineage = stepsOf(d, c);
      const takenUp = listOf(e, takenUpOf, reappendedRangesMax);
      return isPartition(a) && isEpoch(b) && isSeq(c) && lineage && takenUp && isText(f, cursorBytesMax)
        ? { kind: 'snapshot-begin', partition: a, epoch: b, seq: c, lineage, takenUp, cursor: f }
        : undefined;
    }
    case numberOf['snapshot-chunk']:
      return isPartition(a) &&
        isEpoch(b) &&
        isText(c, cursorBytesMax) &&
        isText(d, cursorBytesMax) &&
        isBytes(e) &&
        isUint32(f)
        ? { kind: 'snapshot-chunk', partition: a, epoch: b, cursor: c, next: d, bytes: e, checksum: f }
        : undefined;
    case numberOf['snapshot-end']:
      return isPartition(a) && isEpoch(b) && isSeq(c) && isUint32(d)
        ? { kind: 'snapshot-end', partition: a, epoch: b, chunks: c, checksum: d }
        : undefined;
    case numberOf['snapshot-ack']: {
      const outcome = snapshotOutcomes[d as number];
      return isPartition(a) && isEpoch(b) && isText(c, cursorBytesMax) && outcome
        ? { kind: 'snapshot-ack', partition: a, epoch: b, cursor: c, outcome }
        : undefined;
    }
    default:
      return undefined;
  }
}

function lineageItemOf(value: unknown): EpochHistoryItem | undefined {
  if (!hasFields(value, 5)) return undefined;
  const [partition, epoch, seq, committed, steps] = value;
  const lineage = stepsOf(steps, seq);
  return isPartition(partition) && isEpoch(epoch) && isSeq(seq) && isSeq(committed) && lineage
    ? { partition, epoch, seq, committed, lineage }
    : undefined;
}

function positionItemOf(value: unknown): PositionItem | undefined {
  if (!hasFields(value, 4)) return undefined;
  const [partition, epoch, seq, resumeFields, needsSnapshot = null] = value;
  const resume = resumeFields === null ? undefined : resumeOf(resumeFields);
  if (resumeFields !== null && !resume) return undefined;
  if (!isPartition(partition) || !isEpoch(epoch) || !isSeq(seq)) return undefined;
  if (needsSnapshot === null) return { partition, epoch, seq, resume };
  return needsSnapshot === 1 ? { partition, epoch, seq, resume, needsSnapshot: true } : undefined;
}

function resumeOf(value: unknown): SnapshotResume | undefined {
  if (!hasFields(value, 5)) return undefined;
  const [epoch, seq, cursor, chunks, checksum] = value;
  return isEpoch(epoch) && isSeq(seq) && isText(cursor, cursorBytesMax) && isSeq(chunks) && isUint32(checksum)
    ? { at: { epoch, seq }, cursor, chunks, checksum }
    : undefined;
}

function groupOf(value: unknown): EntryGroup | undefined {
  if (!hasFields(value, 6)) return undefined;
  const [partition, epoch, firstSeq, prevEpoch, committed, fields, durable = null] = value;
  const entries = listOf(fields, entryOf, itemsMax);
  const hasPlace = isPartition(partition) && isEpoch(epoch) && isSeq(firstSeq) && firstSeq >= 1 && isSeq(prevEpoch);
  if (!hasPlace || !isSeq(committed) || !entries) return undefined;
  const group = { partition, epoch, firstSeq, previousEpoch: prevEpoch, committed, entries };
  if (durable === null) return group;
  return isSeq(durable) ? { ...group, durable } : undefined;
}

function entryOf(value: unknown): WireEntry | undefined {
  if (!hasFields(value, 6)) return undefined;
  const [epoch, high, low, origin, payload, checksum] = value;
  // A clock that received the maximum timestamp could never advance again, so the upper half of the range is refused.
  return isEpoch(epoch) &&
    isUint32(high) &&
    high < 2 ** 31 &&
    isUint32(low) &&
    isNodeId(origin) &&
    isBytes(payload) &&
    isUint32(checksum)
    ? { epoch, hlc: hlcOfHalves(high, low), origin, payload, checksum }
    : undefined;
}

function offeredEntryOf(value: unknown): OfferedEntry | undefined {
  if (!hasFields(value, 7)) return undefined;
  const seq = value[6];
  const entry = entryOf(value);
  return entry && isSeq(seq) && seq >= 1 ? { ...entry, seq } : undefined;
}

function appendedOf(value: unknown): { partition: number; epoch: number; seq: number } | undefined {
  if (!hasFields(value, 3)) return undefined;
  const [partition, epoch, seq] = value;
  return isPartition(partition) && isEpoch(epoch) && isSeq(seq) ? { partition, epoch, seq } : undefined;
}

function heartbeatItemOf(value: unknown): HeartbeatItem | undefined {
  if (!hasFields(value, 4)) return undefined;
  const [partition, epoch, committed, seq] = value;
  return isPartition(partition) && isEpoch(epoch) && isSeq(committed) && isSeq(seq)
    ? { partition, epoch, committed, seq }
    : undefined;
}

function takenUpOf(value: unknown): ReappendedRange | undefined {
  if (!hasFields(value, 4)) return undefined;
  const [epoch, from, to, at] = value;
  return isEpoch(epoch) && isSeq(from) && isSeq(to) && from <= to && isSeq(at) ? { epoch, from, to, at } : undefined;
}

/** Checks an epoch history as a whole: its starts are in order, and none is after the end. */
function stepsOf(value: unknown, seq: unknown): readonly EpochStart[] | undefined {
  const steps = listOf(
    value,
    (fields) => {
      if (!hasFields(fields, 2)) return undefined;
      const [epoch, firstSeq] = fields;
      return isEpoch(epoch) && isSeq(firstSeq) ? { epoch, firstSeq } : undefined;
    },
    epochStartsMax,
  );
  return steps && isSeq(seq) && epochHistoryProblem(steps, seq) === undefined ? steps : undefined;
}

function withItems<T, M extends WireMessage>(
  value: unknown,
  itemOf: (value: unknown) => T | undefined,
  make: (items: readonly T[]) => M,
): M | undefined {
  const items = listOf(value, itemOf, itemsMax);
  return items && make(items);
}

function listOf<T>(
  value: unknown,
  itemOf: (value: unknown) => T | undefined,
  lengthMax: number,
): readonly T[] | undefined {
  if (!Array.isArray(value) || value.length > lengthMax) return undefined;
  const items: T[] = [];
  for (const one of value as unknown[]) {
    const item = itemOf(one);
    if (item === undefined) return undefined;
    items.push(item);
  }
  return items;
}

function hlcOfHalves(high: number, low: number): Hlc {
  return hlcFromBigInt((BigInt(high) << 32n) | BigInt(low));
}

const hasFields = (value: unknown, length: number): value is unknown[] =>
  Array.isArray(value) && value.length >= length;
const isWholeUpTo = (value: unknown, max: number): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max && !Object.is(value, -0);
const isUint32 = (value: unknown): value is number => isWholeUpTo(value, 0xffff_ffff);
/** This node keeps state for each partition that a message names, so partition numbers are limited. */
const isPartition = (value: unknown): value is number => isWholeUpTo(value, itemsMax - 1);
const isSeq = (value: unknown): value is number => isWholeUpTo(value, Number.MAX_SAFE_INTEGER);
const isEpoch = (value: unknown): value is number => isSeq(value) && value >= 1;
const isFlag = (value: unknown): value is 0 | 1 => value === 0 || value === 1;
const isText = (value: unknown, lengthMax: number): value is string =>
  typeof value === 'string' && value.length <= lengthMax;
