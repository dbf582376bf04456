import type { Address } from '../membership/member.js';
import type { Rejection, StreamId } from '../messages.js';
import type { CallContext } from './call-context.js';
import { decodeCallFrame, encodeCallFrame, type CallMessage } from './frames.js';

/** A side sends no further payload while this many of its bytes are unread. */
export const windowBytes = 2 ** 20;
/** Counted for each frame, for its length and its encryption. */
const frameOverheadBytes = 64;

/**
 * One end of a kept connection, with flow control: each frame tells the peer how much was read. Payload for a peer
 * that does not read therefore waits in the core, where it can still be cancelled, and not in a socket.
 */
export class Connection {
  readonly stream: StreamId;
  readonly #context: CallContext;
  readonly #peer: Address;
  /** Sent, and not read by the peer as far as this side knows. */
  #unread = 0;
  /** Read, and not reported to the peer. */
  #credit = 0;

  constructor(context: CallContext, stream: StreamId, peer: Address) {
    this.#context = context;
    this.stream = stream;
    this.#peer = peer;
  }

  get hasRoom(): boolean {
    return this.#unread < windowBytes;
  }

  send(message: CallMessage): void {
    const bytes = encodeCallFrame({ tag: this.#context.tag, credit: this.#credit, message });
    this.#credit = 0;
    if (message.kind !== 'credit') this.#unread += bytes.length + frameOverheadBytes;
    this.#context.emit({ kind: 'send-stream', stream: this.stream, bytes });
  }

  /** After a rejection the connection must be closed. */
  read(bytes: Uint8Array): CallMessage | Rejection {
    const frame = decodeCallFrame(bytes);
    if (!frame) return 'malformed';
    const { tag } = this.#context;
    if (frame.tag !== tag && frame.tag !== 0 && tag !== 0) return 'other-cluster-id';
    if (frame.credit > this.#unread) return 'bad-message';
    this.#unread -= frame.credit;
    if (frame.message.kind !== 'credit') this.#credit += bytes.length + frameOverheadBytes;
    if (this.#credit >= windowBytes / 4) this.send({ kind: 'credit' });
    return frame.message;
  }

  reject(reason: Rejection): void {
    this.#context.emit({ kind: 'rejected', reason, from: this.#peer });
  }

  close(): void {
    this.#context.emit({ kind: 'close-stream', stream: this.stream });
  }
}
