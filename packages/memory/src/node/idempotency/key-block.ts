/**
 * From format 4 on, the idempotency records of 64 neighbouring orders share one row of the store. A row of its own would cost each
 * about as much as its memory does.
 *
 * ```text
 * block  crc32 (4) | crc32 of count and slots, begun with the seed of the hashes (4) | count (1) | slot … | entry …
 * slot   place (1) | generation (4) | expiresAtMs (8) | hashes of key, space and result (3 × 4)
 * entry  place (1) | is a forget (1) | generation (4) | expiresAtMs (8) | where each text ends (4 × 2) | key, fingerprint, space, id
 * ```
 *
 * Numbers are little endian, and texts ASCII. The slots follow from the entries, and a start reads nothing else.
 */
import { crc32 } from 'node:zlib';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { isIntact, type IdempotencyRecord } from '../records/record-codec.js';
import { hashOfBytes, type Slot } from './key-slots.js';

export const blocksFormat = 4;

const places = 64;
const checksumBytes = 4;
const [kindAt, generationAt, expiryAt, endsAt, textsAt] = [1, 2, 6, 14, 22];
const entryBytesMax = 1_024;
const [countAt, slotsAt, slotBytes] = [8, 9, 25];

/** So much of the beginning of a block has all its slots. */
export const headBytesMax = slotsAt + places * slotBytes;

/** The row of a block lies between the whole numbers, just before those of its orders. */
export const blockRowOf = (order: number): number => Math.floor(order / places) * places - 0.5;
export const isBlockRow = (row: number): boolean => !Number.isInteger(row);

/** The slots at the beginning of a block. Undefined if they are damaged, or were hashed with another seed. */
export function slotsInHead(row: number, head: Uint8Array, seed: number): Slot[] | undefined {
  const end = slotsAt + slotBytes * (head[countAt] ?? 0);
  const view = new DataView(head.buffer, head.byteOffset, head.length);
  if (end > head.length || view.getUint32(checksumBytes, true) !== crc32(head.subarray(countAt, end), seed))
    return undefined;
  const slots: Slot[] = [];
  for (let at = slotsAt; at < end; at += slotBytes)
    slots.push({
      order: row + 0.5 + head[at]!,
      expiresAtMs: view.getFloat64(at + 5, true),
      generation: view.getUint32(at + 1, true),
      keyHash: view.getInt32(at + 13, true),
      spaceHash: view.getInt32(at + 17, true),
      resultHash: view.getInt32(at + 21, true),
    });
  return slots;
}

/** Reads a block. An entry is named by the offset of its first byte. */
export class KeyBlock {
  readonly row: number;
  readonly #bytes: Buffer;
  readonly #view: DataView;

  /** Undefined if it is damaged. */
  static of(row: number, bytes: Uint8Array): KeyBlock | undefined {
    return isIntact(bytes) ? new KeyBlock(row, bytes) : undefined;
  }

  private constructor(row: number, { buffer, byteOffset, length }: Uint8Array) {
    this.row = row;
    this.#bytes = Buffer.from(buffer, byteOffset, length);
    this.#view = new DataView(buffer, byteOffset, length);
  }

  entries(): number[] {
    const entries: number[] = [];
    const first = slotsAt + slotBytes * this.#bytes[countAt]!;
    for (let entry = first; entry < this.#bytes.length; entry = this.#endOf(entry, 3)) entries.push(entry);
    return entries;
  }

  orderOf(entry: number): number {
    return this.row + 0.5 + this.#bytes[entry]!;
  }

  bytesOf(entry: number): Uint8Array {
    return this.#bytes.subarray(entry, this.#endOf(entry, 3));
  }

  /** Computes the slots from the entries. */
  slots(seed: number): Slot[] {
    const writer = new KeyBlockWriter();
    for (const entry of this.entries()) writer.copy(this.bytesOf(entry));
    return slotsInHead(this.row, writer.finish(seed)!, seed)!;
  }

  record(order: number): IdempotencyRecord | undefined {
    const entry = this.entries().find((each) => this.orderOf(each) === order);
    if (entry === undefined) return undefined;
    const text = (at: number): string =>
      this.#bytes.toString('latin1', at === 0 ? entry + textsAt : this.#endOf(entry, at - 1), this.#endOf(entry, at));
    const generation = this.#view.getUint32(entry + generationAt, true);
    const kind = this.#bytes[entry + kindAt] === 1 ? 'forget' : 'store';
    return {
      key: text(0),
      fingerprint: text(1),
      expiresAtMs: this.#view.getFloat64(entry + expiryAt, true),
      results: [{ kind, space: text(2) as SpaceId, id: text(3) as MemoryId }],
      ...(generation > 0 && { generation }),
    };
  }

  #endOf(entry: number, text: number): number {
    return endOfText(this.#view, entry, text);
  }
}

function endOfText(view: DataView, entry: number, text: number): number {
  return entry + textsAt + view.getUint16(entry + endsAt + 2 * text, true);
}

/** With room for a last text that turns out to take three bytes for each character. */
const written = Buffer.alloc(headBytesMax + (places + 2) * entryBytesMax);
const writtenView = new DataView(written.buffer);

/** Writes a block. All writers share one buffer, so each must finish before the next begins. */
export class KeyBlockWriter {
  #end = headBytesMax;
  #count = 0;

  copy(entry: Uint8Array): void {
    written.set(entry, this.#end);
    this.#end += entry.length;
    this.#count++;
  }

  /** Returns false for a record that needs a row of its own: one with several results, or with unusual texts. */
  add(order: number, { key, fingerprint, expiresAtMs, results, generation = 0 }: IdempotencyRecord): boolean {
    if (results.length !== 1 || generation >= 2 ** 32) return false;
    const { kind, space, id } = results[0]!;
    const entry = this.#end;
    const texts = key + fingerprint + space + id;
    if (textsAt + texts.length > entryBytesMax || written.write(texts, entry + textsAt) !== texts.length) return false;
    writtenView.setUint16(entry + endsAt, key.length, true);
    writtenView.setUint16(entry + endsAt + 2, key.length + fingerprint.length, true);
    writtenView.setUint16(entry + endsAt + 4, texts.length - id.length, true);
    writtenView.setUint16(entry + endsAt + 6, texts.length, true);
    written[entry] = order - blockRowOf(order) - 0.5;
    written[entry + kindAt] = kind === 'forget' ? 1 : 0;
    writtenView.setUint32(entry + generationAt, generation, true);
    writtenView.setFloat64(entry + expiryAt, expiresAtMs, true);
    this.#end = entry + textsAt + texts.length;
    this.#count++;
    return true;
  }

  /** Undefined if it has no entries. */
  finish(seed: number): Uint8Array | undefined {
    if (this.#count === 0) return undefined;
    const start = headBytesMax - slotBytes * this.#count - slotsAt;
    written[start + countAt] = this.#count;
    for (let at = start + slotsAt, entry = headBytesMax; at < headBytesMax; at += slotBytes)
      entry = writeSlot(at, entry, seed);
    writtenView.setUint32(start + checksumBytes, crc32(written.subarray(start + countAt, headBytesMax), seed), true);
    writtenView.setUint32(start, crc32(written.subarray(start + checksumBytes, this.#end)), true);
    return Buffer.from(written.subarray(start, this.#end));
  }
}

/** Returns where the entry ends. */
function writeSlot(at: number, entry: number, seed: number): number {
  const view = writtenView;
  const spaceEnd = endOfText(view, entry, 2);
  const end = endOfText(view, entry, 3);
  const spaceHash = hashOfBytes(seed, view, endOfText(view, entry, 1), spaceEnd);
  written[at] = written[entry]!;
  view.setUint32(at + 1, view.getUint32(entry + generationAt, true), true);
  view.setFloat64(at + 5, view.getFloat64(entry + expiryAt, true), true);
  view.setInt32(at + 13, hashOfBytes(seed, view, entry + textsAt, endOfText(view, entry, 0)), true);
  view.setInt32(at + 17, spaceHash, true);
  view.setInt32(at + 21, hashOfBytes(spaceHash, view, spaceEnd, end), true);
  return end;
}
