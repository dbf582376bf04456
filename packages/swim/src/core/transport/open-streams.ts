import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { Deadlines } from '../deadlines.js';
import type { Address } from '../membership/member.js';
import type { RequestId, StreamId } from '../messages.js';
import type { PacketWriter } from './packet-writer.js';
import type { SwimContext } from '../swim-context.js';
import type { Claim } from './wire.js';

/** The purpose of a stream that this node opened. */
export type StreamPurpose =
  | SyncPurpose
  | { readonly purpose: 'probe'; readonly to: Address; readonly seq: number }
  | { readonly purpose: 'verify'; readonly to: Address; readonly seq: number; readonly claim: Claim }
  | { readonly purpose: 'metadata'; readonly to: Address; readonly id: NodeId }
  | { readonly purpose: 'message'; readonly to: Address; readonly request: RequestId }
  | ConflictCheckPurpose;

/** `inquiry`: which member do you know under my id? `namesake`: do you use my id? `namesake-metadata`: what do you publish? */
export interface ConflictCheckPurpose {
  readonly purpose: 'inquiry' | 'namesake' | 'namesake-metadata';
  readonly to: Address;
}

export interface SyncPurpose {
  readonly purpose: 'sync';
  readonly to: Address;
  readonly joining: boolean;
  readonly round: number;
  more: boolean;
}

/**
 * Streams that this node opened, each with its purpose and a deadline. At most `streamsMax`. The answering side
 * keeps no state.
 */
export class OpenStreams {
  readonly #context: SwimContext;
  readonly #writer: PacketWriter;
  readonly #conversations = new Map<StreamId, StreamPurpose>();
  readonly #deadlines = new Deadlines<StreamId>();
  #next: StreamId = 1;

  constructor(context: SwimContext, writer: PacketWriter) {
    this.#context = context;
    this.#writer = writer;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  get(stream: StreamId): StreamPurpose | undefined {
    return this.#conversations.get(stream);
  }

  /** How many streams are open for this purpose. */
  count(purpose: StreamPurpose['purpose']): number {
    let count = 0;
    for (const conversation of this.#conversations.values()) if (conversation.purpose === purpose) count++;
    return count;
  }

  syncWith(to: Address): SyncPurpose | undefined {
    for (const conversation of this.#conversations.values())
      if (conversation.purpose === 'sync' && conversation.to === to) return conversation;
    return undefined;
  }

  /** Opens a stream with one frame. Returns false if `streamsMax` streams are open already. */
  open(conversation: StreamPurpose, messages: readonly Uint8Array[], now: Instant): boolean {
    if (this.#conversations.size >= this.#context.options.streamsMax) return false;
    const stream = this.#next++;
    this.#conversations.set(stream, conversation);
    this.#deadlines.set(stream, plusMs(now, this.#context.options.streamTimeoutMs));
    this.#context.emit({ kind: 'open-stream', stream, to: conversation.to, bytes: this.#writer.frame(messages) });
    return true;
  }

  /** Closes a stream that has served its purpose. */
  end(stream: StreamId): void {
    if (this.over(stream)) this.#context.emit({ kind: 'close-stream', stream });
  }

  /** Removes a stream that has ended. Returns its purpose, or undefined if it was removed before. */
  over(stream: StreamId): StreamPurpose | undefined {
    const conversation = this.#conversations.get(stream);
    this.#conversations.delete(stream);
    if (conversation) this.#deadlines.delete(stream);
    return conversation;
  }

  due(now: Instant): readonly StreamId[] {
    return this.#deadlines.due(now);
  }

  postpone(ms: number): void {
    this.#deadlines.postpone(ms);
  }

  /** Closes all streams and returns their purposes. */
  closeAll(): readonly StreamPurpose[] {
    const conversations = [...this.#conversations];
    this.#conversations.clear();
    this.#deadlines.clear();
    return conversations.map(([stream, conversation]) => {
      this.#context.emit({ kind: 'close-stream', stream });
      return conversation;
    });
  }
}
