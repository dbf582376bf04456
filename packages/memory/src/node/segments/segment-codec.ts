/**
 * The file of a segment: `header | arrays | pages of expiry times | empty page`. The header and each page are JSON, behind
 * their length and CRC-32. Arrays are in the byte order of the machine, without the zeros at their end.
 */
import { crc32 } from 'node:zlib';
import type { MemoryId } from '@engram/kernel';
import { kernelsOf, newKernels } from '../../core/vectors/code-memory.js';
import { zeros, type Column, type ColumnType } from '../../core/growable.js';
import { pageWordsMax } from '../../core/postings/slices.js';
import type { TableImage } from '../../core/table/table-image.js';
import { alignedBytes } from './direct-writes.js';
import type { Decoding, ReadInto } from './segment-files.js';

export type ExpiryTime = readonly [id: MemoryId, atMs: number];

/** What a start needs of a space besides its records. */
export interface Segment {
  readonly image: TableImage;
  /** Ids of which the table does not show what is stored. */
  readonly unsettled: readonly MemoryId[];
  /** A memory that was stored with a vector. */
  readonly embedded: MemoryId | undefined;
  /** May change while it is written. */
  readonly expiryTimes: Iterable<ExpiryTime>;
}

interface Header extends Pick<Segment, 'unsettled' | 'embedded'> {
  readonly numbers: readonly number[];
  /** `kernelBytes` is the size of the memory that a page of codes begins, and 0 for any other array. */
  readonly arrays: readonly (readonly [type: number, length: number, bytesInFile: number, kernelBytes: number])[];
}

const types: readonly ColumnType<Column>[] = [
  Int8Array,
  Uint8Array,
  Uint16Array,
  Uint32Array,
  Int32Array,
  Float32Array,
  Float64Array,
];
/** A MiB takes about half a millisecond to copy and sum. */
const pieceBytes = 2 ** 20;
export const timesPerPage = 4_096;
const jsonBytesMax = 2 ** 26;
const noBytes = new Uint8Array(4_096);

/** Turns a segment into chunks. Its table must not change before `onCopied` or `copyRest` is called. */
export class SegmentEncoder {
  /** About the size of the file. */
  readonly bytes: number;
  /** Of the chunks so far. */
  checksum = 0;
  readonly #header: Uint8Array;
  readonly #expiryTimes: Iterable<ExpiryTime>;
  /** The parts of the table that are neither in a chunk nor copied, the next one last. */
  readonly #rest: Uint8Array[];
  #restBytes: number;
  /** They follow the rest in the file. The next one is last. */
  readonly #copies: Uint8Array[] = [];

  constructor({ image, unsettled, embedded, expiryTimes }: Segment) {
    const parts = image.arrays.map((array) => withoutLastZeros(bytesOf(array)));
    const arrays = image.arrays.map((array, at) => {
      const type = types.indexOf(array.constructor as ColumnType<Column>);
      return [type, array.length, parts[at]!.length, kernelsOf(array)?.memory.byteLength ?? 0] as const;
    });
    this.#header = framed({ numbers: image.numbers, arrays, unsettled, embedded } satisfies Header);
    this.#expiryTimes = expiryTimes;
    this.#rest = parts.reverse();
    this.bytes = parts.reduce((sum, part) => sum + part.length, 0);
    this.#restBytes = this.bytes;
  }

  /** How much of the table is still needed. */
  get restBytes(): number {
    return this.#restBytes;
  }

  /** Copies from the end, until `restBytes` is at most `leftMax`. At 0, that frees the table. Takes half a millisecond for each MiB. */
  copyRest(leftMax = 0): void {
    while (this.#restBytes > leftMax) {
      const part = this.#rest[0]!;
      const copy = part.slice(-pieceBytes);
      this.#copies.push(copy);
      this.#restBytes -= copy.length;
      if (copy.length === part.length) this.#rest.shift();
      else this.#rest[0] = part.subarray(0, -pieceBytes);
    }
  }

  /**
   * @param onCopied Called when the table may change.
   * @param piecesMax The most MiB in a chunk.
   * @yields chunks that are valid until the next is asked for. Up to the last one of the table they are whole MiB, for direct writes
   */
  *chunks(onCopied: () => void, piecesMax = 4): Generator<Uint8Array, void> {
    const header = [this.#header];
    const chunk = alignedBytes(chunkBytesOf(this.#header.length + this.bytes, piecesMax));
    while (header.length > 0 || this.#restBytes > 0) {
      const ofHeader = fill(chunk, header);
      const ofTable = fill(chunk.subarray(ofHeader), this.#rest);
      const ofCopies = fill(chunk.subarray(ofHeader + ofTable), this.#copies);
      this.#restBytes -= ofTable;
      yield this.#summed(chunk.subarray(0, ofHeader + ofTable + ofCopies));
    }
    onCopied();
    while (this.#copies.length > 0) yield this.#summed(chunk.subarray(0, fill(chunk, this.#copies)));
    let page: ExpiryTime[] = [];
    for (const time of this.#expiryTimes) {
      if (page.push(time) < timesPerPage) continue;
      yield this.#summed(framed(page));
      page = [];
    }
    if (page.length > 0) yield this.#summed(framed(page));
    yield this.#summed(framed([]));
  }

  #summed(chunk: Uint8Array): Uint8Array {
    this.checksum = continued(this.checksum, chunk);
    return chunk;
  }
}

/** Each chunk waits for a turn of the event loop, and the changes of the table wait for all. So a large file has longer ones. */
function chunkBytesOf(fileBytes: number, piecesMax: number): number {
  const pieces = Math.min(Math.ceil(fileBytes / (64 * pieceBytes)), piecesMax);
  return Math.min(pieces * pieceBytes, fileBytes);
}

/** Moves bytes into the chunk, beginning with the last part. Returns how many. */
function fill(chunk: Uint8Array, parts: Uint8Array[]): number {
  let end = 0;
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    const taken = part.subarray(0, chunk.length - end);
    chunk.set(taken, end);
    end += taken.length;
    if (taken.length === part.length) continue;
    parts.push(part.subarray(taken.length));
    break;
  }
  return end;
}

/**
 * Reads the header. It and `finish` throw for a file that is damaged.
 *
 * @param shared Whether the arrays are to be in shared memory.
 */
export function beginDecoding(readInto: ReadInto, expectedChecksum: number, shared: boolean): Decoding<Segment> {
  let checksum = 0;
  const filled = (bytes: Uint8Array): void => void (checksum = continued(checksum, bytes));
  const read = (length: number): Uint8Array => {
    const bytes = new Uint8Array(length);
    readInto(bytes);
    filled(bytes);
    return bytes;
  };
  const readJson = (): unknown => {
    const frame = Buffer.from(read(8));
    const json = frame.readUInt32LE(0) > jsonBytesMax ? undefined : read(frame.readUInt32LE(0));
    if (json === undefined || crc32(json) !== frame.readUInt32LE(4)) throw new Error('its header is damaged');
    return JSON.parse(new TextDecoder().decode(json));
  };

  const { numbers, unsettled, embedded, ...header } = readJson() as Header;
  const arrays = emptyArrays(header.arrays, shared);
  const targets = header.arrays.flatMap(([, , bytes], at) =>
    bytes > 0 ? [bytesOf(arrays[at]!).subarray(0, bytes)] : [],
  );
  const finish = (): Segment => {
    const expiryTimes: ExpiryTime[] = [];
    for (let page = readJson() as ExpiryTime[]; page.length > 0; page = readJson() as ExpiryTime[])
      expiryTimes.push(...page);
    if (checksum !== expectedChecksum) throw new Error('it does not match its checksum');
    return { image: { numbers, arrays }, unsettled, embedded, expiryTimes };
  };
  return { targets, filled, finish };
}

/**
 * The allocator clears a small array by writing to it, on this thread. So the pages of `Slices`, which are most of a large table, share
 * one buffer. Other arrays may be replaced by longer ones, and would then stay in it.
 */
function emptyArrays(shapes: Header['arrays'], shared: boolean): Column[] {
  const isPage = ([type, length]: Header['arrays'][number]): boolean =>
    types[type] === Uint32Array && length === pageWordsMax;
  const pages = zeros(Uint32Array, shapes.filter(isPage).length * pageWordsMax, shared);
  let end = 0;
  return shapes.map((shape) => {
    const [type, length, , kernelBytes] = shape;
    if (kernelBytes > 0) return new Uint8Array(newKernels(kernelBytes).memory, 0, length);
    return isPage(shape) ? pages.subarray(end, (end += pageWordsMax)) : zeros(types[type]!, length, shared);
  });
}

/** zlib starts again for a buffer without memory. */
const continued = (checksum: number, bytes: Uint8Array): number =>
  bytes.length === 0 ? checksum : crc32(bytes, checksum);

const bytesOf = (array: Column): Uint8Array => new Uint8Array(array.buffer, array.byteOffset, array.byteLength);

function framed(value: unknown): Uint8Array {
  const bytes = Buffer.from(`${' '.repeat(8)}${JSON.stringify(value)}`);
  bytes.writeUInt32LE(bytes.length - 8, 0);
  bytes.writeUInt32LE(crc32(bytes.subarray(8)), 4);
  return bytes;
}

/** An array that grows by doubling is up to half empty, and the system provides no memory for that half. */
function withoutLastZeros(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end >= noBytes.length && Buffer.compare(bytes.subarray(end - noBytes.length, end), noBytes) === 0)
    end -= noBytes.length;
  return bytes.subarray(0, end);
}
