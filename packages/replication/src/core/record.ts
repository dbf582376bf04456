import type { Hlc, NodeId } from '@engram/kernel';
import type { Checksum } from './checksum.js';
import type { LogEntry } from './entry.js';
import { lsn, type Lsn } from './lsn.js';

/**
 * Size of a frame header. The frames of a segment follow its header, each at a multiple of eight bytes,
 * little-endian:
 *
 * ```text
 *  0  header CRC-32 u32 (of bytes 4–55)   4  0x4557 u16   6  kind u8   7  origin bytes u8
 *  8  payload bytes u32                  12  partition u32
 * 16  lsn u64        24  hlc u64         32  epoch u64     40  seq u64
 * 48  index in its group u32             52  body CRC-32 u32 (of byte 56 to the end of the frame)
 * 56  origin, payload, zeros up to a multiple of eight
 * ```
 *
 * The header has its own checksum, so a length is verified before it is used. It also makes the search for the next
 * valid frame after damage cheap: 52 bytes of checksum per candidate instead of a whole payload.
 */
export const FRAME_HEADER_BYTES = 56;
export const FRAME_MAGIC = 0x4557;
export const KIND_ENTRY = 1;
export const KIND_SYNC_MARKER = 2;
const KIND_CONTINUED = 3;

/** A frame: an entry or a sync marker. */
export type Frame =
  | {
      readonly kind: 'entry';
      readonly lsn: Lsn;
      /**
       * The first position of the group that this entry was written with. A group is written only after the previous
       * group is durable. Therefore this frame proves that everything before `groupFirst` was durable.
       */
      readonly groupFirst: Lsn;
      readonly entry: LogEntry;
      readonly bytes: number;
    }
  /** Written when the log becomes idle. It proves without a later entry that everything up to `durable` was durable. */
  | {
      readonly kind: 'sync-marker';
      readonly durable: Lsn;
      /**
       * The log continues in a later segment, which existed when this was written. Recovery can therefore detect that
       * the newest segment is missing.
       */
      readonly continued: boolean;
      readonly bytes: number;
    };

/** A frame, or why the bytes are not a valid frame. */
export type FrameOutcome = Frame | { readonly kind: 'invalid'; readonly reason: FrameFault };

/** Why bytes are not a valid frame. */
export type FrameFault =
  | 'the file ends within a frame'
  | 'zeros instead of a frame'
  | 'bytes that are no frame'
  | 'a frame header with a wrong checksum'
  | 'a frame of an unknown kind'
  | 'a frame body with a wrong checksum';

/** Size of a sync marker, which is a header without a payload. */
export const SYNC_MARKER_BYTES = FRAME_HEADER_BYTES;

/** Returns the size of an entry in a segment, in bytes. */
export function frameBytes(entry: LogEntry): number {
  return alignedTo8(FRAME_HEADER_BYTES + entry.origin.length + entry.payload.length);
}

/** Writes frames one after another into a buffer that is reused for every group. */
export class FrameWriter {
  readonly #checksum: Checksum;
  #bytes = new Uint8Array(64 * 1024);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;
  #seed = 0;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  /** Clears the buffer and makes room for `bytes`. `seed` is the initial checksum value of the segment. */
  begin(seed: number, bytes: number): void {
    this.#seed = seed;
    this.#length = 0;
    if (this.#bytes.length >= bytes) return;
    let capacity = this.#bytes.length;
    while (capacity < bytes) capacity *= 2;
    this.#bytes = new Uint8Array(capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Adds an entry. Its bytes are copied. */
  entry(position: Lsn, indexInGroup: number, entry: LogEntry): void {
    const at = this.#length;
    const originBytes = entry.origin.length;
    const payloadAt = at + FRAME_HEADER_BYTES + originBytes;
    const end = at + frameBytes(entry);
    for (let index = 0; index < originBytes; index++)
      this.#bytes[at + FRAME_HEADER_BYTES + index] = entry.origin.charCodeAt(index);
    this.#bytes.set(entry.payload, payloadAt);
    this.#bytes.fill(0, payloadAt + entry.payload.length, end);
    this.#header(
      end,
      KIND_ENTRY,
      originBytes,
      entry.payload.length,
      entry.partition,
      position,
      entry.hlc,
      entry.epoch,
      entry.seq,
      indexInGroup,
    );
  }

  /** Adds a sync marker: proof that everything up to `durable` is durable. */
  seal(durable: Lsn, continued: boolean): void {
    this.#header(
      this.#length + SYNC_MARKER_BYTES,
      continued ? KIND_CONTINUED : KIND_SYNC_MARKER,
      0,
      0,
      0,
      durable,
      0n,
      0,
      0,
      0,
    );
  }

  /** The frames written since `begin`. Valid until the next `begin`. */
  written(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  #header(
    end: number,
    kind: number,
    originBytes: number,
    payloadBytes: number,
    partition: number,
    position: Lsn,
    hlc: bigint,
    epoch: number,
    seq: number,
    indexInGroup: number,
  ): void {
    const view = this.#view;
    const at = this.#length;
    view.setUint16(at + 4, FRAME_MAGIC, true);
    view.setUint8(at + 6, kind);
    view.setUint8(at + 7, originBytes);
    view.setUint32(at + 8, payloadBytes, true);
    view.setUint32(at + 12, partition, true);
    setUint53(view, at + 16, position);
    view.setBigUint64(at + 24, hlc, true);
    setUint53(view, at + 32, epoch);
    setUint53(view, at + 40, seq);
    view.setUint32(at + 48, indexInGroup, true);
    view.setUint32(at + 52, this.#checksum(this.#bytes.subarray(at + FRAME_HEADER_BYTES, end), this.#seed), true);
    view.setUint32(at, this.#checksum(this.#bytes.subarray(at + 4, at + FRAME_HEADER_BYTES), this.#seed), true);
    this.#length = end;
  }
}

/** Reads frames from `bytes`. The payloads of entries are views of `bytes`, not copies. */
export class FrameReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #seed: number;
  readonly #checksum: Checksum;
  #originText = '' as NodeId;

  constructor(bytes: Uint8Array, seed: number, checksum: Checksum) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#seed = seed;
    this.#checksum = checksum;
  }

  /** Returns the frame at offset `at`, or why there is none. Never throws. */
  at(at: number): FrameOutcome {
    if (this.#bytes.length - at < FRAME_HEADER_BYTES) {
      return invalid(this.#zeros(at, this.#bytes.length) ? 'zeros instead of a frame' : 'the file ends within a frame');
    }
    const view = this.#view;
    if (view.getUint16(at + 4, true) !== FRAME_MAGIC) {
      return invalid(this.#zeros(at, at + FRAME_HEADER_BYTES) ? 'zeros instead of a frame' : 'bytes that are no frame');
    }
    if (
      view.getUint32(at, true) !== this.#checksum(this.#bytes.subarray(at + 4, at + FRAME_HEADER_BYTES), this.#seed)
    ) {
      return invalid('a frame header with a wrong checksum');
    }
    // The header checksum matched. Next, check its fields and the body.
    const kind = view.getUint8(at + 6);
    const originBytes = view.getUint8(at + 7);
    const payloadBytes = view.getUint32(at + 8, true);
    const bytes = alignedTo8(FRAME_HEADER_BYTES + originBytes + payloadBytes);
    if (this.#bytes.length - at < bytes) return invalid('the file ends within a frame');
    if (
      view.getUint32(at + 52, true) !==
      this.#checksum(this.#bytes.subarray(at + FRAME_HEADER_BYTES, at + bytes), this.#seed)
    ) {
      return invalid('a frame body with a wrong checksum');
    }
    const position = getUint53(view, at + 16);
    const indexInGroup = view.getUint32(at + 48, true);
    if (!Number.isSafeInteger(position)) return invalid('a frame of an unknown kind');
    if (kind === KIND_SYNC_MARKER || kind === KIND_CONTINUED) {
      return { kind: 'sync-marker', durable: lsn(position), continued: kind === KIND_CONTINUED, bytes };
    }
    if (kind !== KIND_ENTRY || position <= indexInGroup) return invalid('a frame of an unknown kind');
    const payloadAt = at + FRAME_HEADER_BYTES + originBytes;
    return {
      kind: 'entry',
      lsn: lsn(position),
      groupFirst: lsn(position - indexInGroup),
      entry: {
        partition: view.getUint32(at + 12, true),
        epoch: getUint53(view, at + 32),
        seq: getUint53(view, at + 40),
        hlc: view.getBigUint64(at + 24, true) as Hlc,
        origin: this.#origin(at + FRAME_HEADER_BYTES, originBytes),
        payload: this.#bytes.subarray(payloadAt, payloadAt + payloadBytes),
      },
      bytes,
    };
  }

  /**
   * Returns the size of the frame at offset `at`, or undefined if its header is incomplete or invalid. A reader that
   * works in chunks uses it to read the rest of a frame.
   */
  wantedBytes(at: number): number | undefined {
    if (this.#bytes.length - at < FRAME_HEADER_BYTES) return undefined;
    if (this.#view.getUint16(at + 4, true) !== FRAME_MAGIC) return undefined;
    if (
      this.#view.getUint32(at, true) !==
      this.#checksum(this.#bytes.subarray(at + 4, at + FRAME_HEADER_BYTES), this.#seed)
    )
      return undefined;
    return alignedTo8(FRAME_HEADER_BYTES + this.#view.getUint8(at + 7) + this.#view.getUint32(at + 8, true));
  }

  /**
   * Returns the next valid frame at or after `from`. Every byte is tried, because damage may have shifted the data
   * after it.
   */
  search(from: number): { readonly at: number; readonly frame: Frame } | undefined {
    const last = this.#bytes.length - FRAME_HEADER_BYTES;
    for (let at = from; at <= last; at++) {
      if (this.#bytes[at + 4] !== (FRAME_MAGIC & 0xff) || this.#bytes[at + 5] !== FRAME_MAGIC >> 8) continue;
      const frame = this.at(at);
      if (frame.kind !== 'invalid') return { at, frame };
    }
    return undefined;
  }

  /** True if only zeros follow. */
  zerosFrom(at: number): boolean {
    return this.#zeros(at, this.#bytes.length);
  }

  /** Reuses the previous origin string if it matches, because nearly all entries of a log share one origin. */
  #origin(at: number, length: number): NodeId {
    const known = this.#originText;
    let same = known.length === length;
    for (let index = 0; same && index < length; index++) same = this.#bytes[at + index] === known.charCodeAt(index);
    if (!same) this.#originText = String.fromCharCode(...this.#bytes.subarray(at, at + length)) as NodeId;
    return this.#originText;
  }

  #zeros(from: number, to: number): boolean {
    for (let at = from; at < to; at++) if (this.#bytes[at] !== 0) return false;
    return true;
  }
}

function alignedTo8(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}

/** Writes a safe integer as 64 bits, without the cost of a bigint. */
function setUint53(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
}

export function getUint53(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 0x1_0000_0000;
}

function invalid(reason: FrameFault): FrameOutcome {
  return { kind: 'invalid', reason };
}
