import { plusMs, type Instant } from '@engram/kernel';
import { Deadlines } from '../deadlines.js';
import type { Address } from '../membership/member.js';
import type { StreamId } from '../messages.js';
import { RecentIds } from '../broadcasts/recent-ids.js';
import type { CallContext } from './call-context.js';
import { encodeOpening, ownOpening, readOpening, type CallbackRequest } from './hello.js';
import type { Responder } from './responder.js';

/** Dials the members that cannot connect to this node. Once such a member has sent its hello, it is a caller like any other. */
export class Callbacks {
  readonly #context: CallContext;
  readonly #responder: Responder;
  readonly #waiting = new Map<StreamId, Address>();
  /** A request is repeated until its ack arrives. */
  readonly #served: RecentIds;
  readonly #deadlines = new Deadlines<StreamId>();

  constructor(context: CallContext, responder: Responder) {
    this.#context = context;
    this.#responder = responder;
    this.#served = new RecentIds(context.limits.connectionsMax);
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  /** Dials only the address of a known member, so that a datagram cannot direct this node to any other. */
  requested({ from, token, readsTerms }: CallbackRequest, now: Instant): void {
    const { membership, limits } = this.#context;
    const member = membership.member(from.id);
    if (!member || this.#waiting.size >= limits.connectionsMax || !this.#served.add(`${from.id}/${token}`)) return;
    const opening = { ...ownOpening(this.#context, 'callback', from.id), token };
    const stream = this.#context.open(member.address, encodeOpening(this.#context, opening, readsTerms));
    this.#waiting.set(stream, member.address);
    this.#deadlines.set(stream, plusMs(now, membership.options.streamTimeoutMs));
  }

  /** Returns false if the stream is no callback that waits for its hello. */
  received(stream: StreamId, bytes: Uint8Array, now: Instant): boolean {
    const address = this.#waiting.get(stream);
    if (address === undefined) return false;
    const hello = readOpening(this.#context, bytes);
    if (hello?.kind === 'hello' && hello.target === this.#context.membership.self().id) {
      this.#forget(stream);
      this.#responder.accept(stream, address, hello, now);
    } else this.close(stream);
    return true;
  }

  close(stream: StreamId): void {
    if (this.#forget(stream)) this.#context.emit({ kind: 'close-stream', stream });
  }

  wake(now: Instant): void {
    for (const stream of this.#deadlines.due(now)) this.close(stream);
  }

  stop(): void {
    for (const stream of this.#waiting.keys()) this.close(stream);
  }

  #forget(stream: StreamId): boolean {
    this.#deadlines.delete(stream);
    return this.#waiting.delete(stream);
  }
}
