/**
 * The form in which release 0.6.0 sends and takes broadcasts. It shares its reserved topic with `update.ts`.
 *
 *     origin                          member
 *       | --- batch, empty ---------> |    once for each process
 *       | <--- receipt(joined ago) -- |    shows where in the log this member begins
 *       | --- batch(7, 8, 9) -------> |
 *       | <--- receipt -------------- |    after its listeners have run
 *
 * A member that gets a batch for another one passes it on, and returns the receipt.
 */
import { isNodeId, isPlainArray, type NodeId } from '@engram/kernel';
import { Packr } from '@engram/kernel/internal/packr';
import { isBytes } from '@engram/kernel/internal/realms';
import { isTopic } from '../transport/codec.js';

export const batchTopic = '\0engram.broadcasts';

export interface Broadcast {
  readonly topic: string;
  readonly bytes: Uint8Array;
}

/** Consecutive broadcasts of one process for one other process. */
export interface Batch {
  readonly origin: NodeId;
  /** Random for each process of the origin. Two starts within a second may share a generation. */
  readonly session: number;
  readonly to: NodeId;
  readonly generation: number;
  /** The sequence number of the first broadcast. */
  readonly first: number;
  /** The origin has dropped the broadcast before `first` without a receipt for it. */
  readonly followsGap: boolean;
  readonly broadcasts: readonly Broadcast[];
}

/** What became of a batch. `gossip-only`: the member runs the membership core alone. */
export type Receipt = { readonly joinedAgoMs: number } | 'gossip-only' | 'failed';

const packr = new Packr({ useRecords: false });
const headerFields = 6;

export function encodeBatch({ origin, session, to, generation, first, followsGap, broadcasts }: Batch): Uint8Array {
  const items: unknown[] = [origin, session, to, generation, first, Number(followsGap)];
  for (const { topic, bytes } of broadcasts) items.push(topic, bytes);
  return pack(items);
}

/** Reads the untrusted items of a request. Never throws. The payloads share their memory with the request. */
export function readBatch(items: readonly unknown[]): Batch | undefined {
  const [origin, session, to, generation, first, gap] = items;
  if (!isNodeId(origin) || !isWhole(session) || !isNodeId(to) || !isWhole(generation)) return undefined;
  if (!isWhole(first) || (gap !== 0 && gap !== 1)) return undefined;
  const broadcasts: Broadcast[] = [];
  for (let at = headerFields; at < items.length; at += 2) {
    const topic = items[at];
    const bytes = items[at + 1];
    if (!isTopic(topic) || !isBytes(bytes)) return undefined;
    broadcasts.push({ topic, bytes });
  }
  return { origin, session, to, generation, first, followsGap: gap === 1, broadcasts };
}

/** An upper bound of what a broadcast adds to a batch or an update. */
export function encodedBytesMax({ topic, bytes }: Broadcast): number {
  return 3 * topic.length + bytes.length + 16;
}

export function encodeReceipt(receipt: Receipt): Uint8Array {
  return pack([typeof receipt === 'string' ? receipt : Math.ceil(receipt.joinedAgoMs)]);
}

export function decodeReceipt(encoded: Uint8Array): Receipt {
  const [value] = unpack(encoded);
  if (isWhole(value)) return { joinedAgoMs: value };
  return value === 'gossip-only' ? value : 'failed';
}

export function pack(items: readonly unknown[]): Uint8Array {
  return packr.pack(items);
}

/** The items of an untrusted array. None if the bytes are anything else. */
export function unpack(encoded: Uint8Array): readonly unknown[] {
  try {
    return isPlainArray(encoded, 0, 1) ? (packr.unpack(encoded) as unknown[]) : [];
  } catch {
    return [];
  }
}

export function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
