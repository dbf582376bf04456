/** A piece of the lines that one process sends to another: version, flags, sender, number, bytes. */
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
/** The other bits are left for later releases. */
const continuesFlag = 1;
export const headerBytes = 14;

/** The bytes may come in pieces. */
export function encodeBatch({
  sender,
  number,
  continues,
  bytes,
}: Omit<Batch, 'bytes'> & { readonly bytes: Buffer | readonly Buffer[] }): Buffer {
  const header = Buffer.allocUnsafe(headerBytes);
  header[0] = version;
  header[1] = continues ? continuesFlag : 0;
  header.writeUIntBE(sender, 2, 6);
  header.writeUIntBE(number, 8, 6);
  return Buffer.concat([header as Buffer].concat(bytes));
}

/** Gives the members that get the same lines the same batch, which a bus can then send once. */
export class SharedBatches {
  readonly #nextId: () => Pick<Batch, 'sender' | 'number'>;
  #last:
    | {
        readonly pieces: readonly Buffer[];
        readonly continues: boolean;
        readonly batch: Buffer;
        readonly members: Set<string>;
      }
    | undefined;

  constructor(nextId: () => Pick<Batch, 'sender' | 'number'>) {
    this.#nextId = nextId;
  }

  /** Only the newest batch is shared, and once with each member, so the numbers that a member gets rise. */
  batchOf(member: string, pieces: readonly Buffer[], continues: boolean): Buffer {
    let last = this.#last;
    if (last?.continues !== continues || last.members.has(member) || !areSame(last.pieces, pieces)) {
      const batch = encodeBatch({ continues, bytes: pieces, ...this.#nextId() });
      last = this.#last = { pieces, continues, batch, members: new Set() };
    }
    last.members.add(member);
    return last.batch;
  }
}

const areSame = (pieces: readonly Buffer[], others: readonly Buffer[]): boolean =>
  pieces.length === others.length && pieces.every((piece, at) => piece === others[at] || piece.equals(others[at]!));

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
    continues: (whole[1]! & continuesFlag) !== 0,
    bytes: whole.subarray(headerBytes),
  };
}
