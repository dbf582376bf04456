import type { NodeId } from '@engram/kernel';
import type { Address } from '../membership/member.js';
import type { Rejection, StreamId } from '../messages.js';
import { errorPartsId } from '../transport/disguises.js';
import { payloadBytesMax } from '../transport/terms.js';
import type { Terms } from '../transport/wire.js';
import type { CallContext } from './call-context.js';
import { decodeCallFrame, encodeCallFrame, type CallMessage, type Hop } from './frames.js';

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
  #hops: readonly Hop[] = [];
  #safeBytes = 0;
  #hasTerms = false;
  /** From a peer of version 2: the parts of the failure that follows. */
  #errorParts: Uint8Array | undefined;

  constructor(context: CallContext, stream: StreamId, peer: Address) {
    this.#context = context;
    this.stream = stream;
    this.#peer = peer;
  }

  get hasRoom(): boolean {
    return this.#unread < windowBytes;
  }

  /** The other end, and then the relay if there is one. */
  get hops(): readonly Hop[] {
    return this.#hops;
  }

  /** A payload up to this size needs none of the `SizeChecks`. */
  get safeBytes(): number {
    return this.#safeBytes;
  }

  /** Notes what the other end has told. */
  agree(name: NodeId, terms: Terms | undefined, relay?: Hop): void {
    this.#hasTerms = terms !== undefined;
    this.#hops = [{ name, streamBytesMax: terms?.streamBytesMax }, ...(relay ? [relay] : [])];
    this.#safeBytes = Math.min(...this.#hops.map(payloadBytesMax));
  }

  send(message: CallMessage): void {
    if (message.kind === 'failure' && message.errorParts && !this.#hasTerms) {
      this.send({ kind: 'answer', id: errorPartsId, bytes: message.errorParts });
      return this.send({ ...message, errorParts: undefined });
    }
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
    return this.#hasTerms ? frame.message : this.#withErrorParts(frame.message);
  }

  reject(reason: Rejection): void {
    this.#context.emit({ kind: 'rejected', reason, from: this.#peer });
  }

  close(): void {
    this.#context.emit({ kind: 'close-stream', stream: this.stream });
  }

  #withErrorParts(message: CallMessage): CallMessage {
    const errorParts = this.#errorParts;
    this.#errorParts = message.kind === 'answer' && message.id === errorPartsId ? message.bytes : undefined;
    return message.kind === 'failure' && errorParts ? { ...message, errorParts } : message;
  }
}
