/** A piece of the lines that one process sends to another: version, flag, sender, number, bytes. */
import { EngramError } from '@engram/kernel';

export interface Batch {
  /** Random for each sending process. */
  readonly sender: number;
  /** Rises with each batch of the sender. A repetition has the same. */
  readonly number: number;
  /** Whether the bytes begin inside a line. */
  readonly continues: boolean;
  readonly bytes: Buffer;
}

/** The most that waits for one member, and so the largest message. */
export const queueBytesMax = 64 * 1024 * 1024;

const version = 1;
const headerBytes = 14;

export function encodeBatch({ sender, number, continues, bytes }: Batch): Buffer {
  const header = Buffer.alloc(headerBytes);
  header[0] = version;
  header[1] = Number(continues);
  header.writeUIntBE(sender, 2, 6);
  header.writeUIntBE(number, 8, 6);
  return Buffer.concat([header, bytes]);
}

export function decodeBatch(request: Uint8Array): Batch {
  const whole = Buffer.from(request.buffer, request.byteOffset, request.length);
  if (whole.length < headerBytes || whole[0] !== version)
    throw new EngramError(
      'invalid_argument',
      'This request does not come from a Socket.IO adapter of a known release.',
    );
  return {
    sender: whole.readUIntBE(2, 6),
    number: whole.readUIntBE(8, 6),
    continues: whole[1] === 1,
    bytes: whole.subarray(headerBytes),
  };
}
