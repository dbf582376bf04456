/**
 * What a client and a node exchange after their handshake. Numbers are little-endian.
 *
 * ```text
 * frame   length of the body (u32) | kind (u8) | id (u32) | body
 *
 * client                                       node
 * ping    --------------------------------->
 *         <---------------------------------   view      JSON; also whenever it changes
 * store   a request of store-codec.ts ------>
 * call    JSON ----------------------------->
 *         <---------------------------------   result    a response of store-codec.ts, or JSON; with the id of its request
 *         <---------------------------------   error     JSON
 * push    <-------------------------------->   push      a message of feed-messages.ts; with the id of an open call of `feed`
 * ```
 */
import { EngramError } from '@engram/kernel';

/** Sent by index. */
export const frameKinds = ['ping', 'view', 'store', 'call', 'result', 'error', 'push'] as const;
/** The result of a sequence has a value as JSON, in up to six times its bytes. */
export const bodyBytesMax = 7 * 1024 * 1024;
const headBytes = 9;
const lentBytesMax = 256 * 1024;

export interface Frame {
  readonly kind: (typeof frameKinds)[number];
  readonly id: number;
  readonly body: Buffer;
  /** The end of the body, if the sender has that in a buffer of its own. */
  readonly rest?: Buffer | undefined;
}

export const frameBytes = ({ body, rest }: Frame): number => headBytes + body.length + (rest?.length ?? 0);

export function encodeFrames(
  frames: readonly Frame[],
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Buffer {
  const bytes = allocate(frames.reduce((sum, frame) => sum + frameBytes(frame), 0));
  let at = 0;
  for (const { kind, id, body, rest } of frames) {
    const length = body.length + (rest?.length ?? 0);
    at = bytes.writeUInt32LE(length, at);
    at = bytes.writeUInt8(frameKinds.indexOf(kind), at);
    at = bytes.writeUInt32LE(id, at);
    bytes.set(body, at);
    if (rest) bytes.set(rest, at + body.length);
    at += length;
  }
  return bytes;
}

/** Cuts a stream into frames. It holds at most one incomplete frame. */
export class FrameDecoder {
  readonly #lendsPushes: boolean;
  #lent: Buffer | undefined;
  #parts: Buffer[] = [];
  #heldBytes = 0;
  #neededBytes = headBytes;

  /** @param lendsPushes Whether the next `read` may overwrite the body of a push. That spares V8 full collections. */
  constructor(lendsPushes = false) {
    this.#lendsPushes = lendsPushes;
  }

  /** @throws EngramError `invalid_argument`, after which the stream cannot be read on */
  read(chunk: Buffer): Frame[] {
    if ((this.#heldBytes += chunk.length) < this.#neededBytes) {
      this.#parts.push(chunk);
      return [];
    }
    // Only the frame that spans chunks is copied.
    const beyond = this.#heldBytes - this.#neededBytes;
    if (this.#parts.length > 0 && beyond > 0) {
      this.#heldBytes -= chunk.length;
      return this.read(chunk.subarray(0, -beyond)).concat(this.read(chunk.subarray(-beyond)));
    }
    const bytes = this.#parts.length === 0 ? chunk : this.#join([...this.#parts, chunk]);
    const frames: Frame[] = [];
    let at = 0;
    for (this.#neededBytes = headBytes; bytes.length - at >= headBytes; this.#neededBytes = headBytes) {
      const length = bytes.readUInt32LE(at);
      const kind = frameKinds[bytes[at + 4]!];
      if (kind === undefined) throw malformed('a frame of an unknown kind');
      if (length > bodyBytesMax) throw malformed(`a frame of ${length} bytes`);
      this.#neededBytes += length;
      if (bytes.length - at < this.#neededBytes) break;
      frames.push({
        kind,
        id: bytes.readUInt32LE(at + 5),
        body: bytes.subarray(at + headBytes, at + this.#neededBytes),
      });
      at += this.#neededBytes;
    }
    this.#heldBytes = bytes.length - at;
    this.#parts = this.#heldBytes > 0 ? [bytes.subarray(at)] : [];
    return frames;
  }

  /** The parts form one head or one frame. */
  #join(parts: readonly Buffer[]): Buffer {
    const isPush = this.#heldBytes > headBytes && frameKinds[parts[0]![4]!] === 'push';
    if (!this.#lendsPushes || !isPush || this.#heldBytes > lentBytesMax) return Buffer.concat(parts);
    const lent = (this.#lent ??= Buffer.allocUnsafeSlow(lentBytesMax));
    return lent.subarray(
      0,
      parts.reduce((at, part) => at + part.copy(lent, at), 0),
    );
  }
}

export function malformed(what: string): EngramError {
  return new EngramError('invalid_argument', `The other end has sent ${what}.`);
}
