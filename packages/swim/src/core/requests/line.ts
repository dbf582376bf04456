import { plusMs, type Instant } from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import type { CallContext } from './call-context.js';
import type { Connection } from './connection.js';
import type { Route } from './route-table.js';

/**
 * The caller's end of a connection: the calls that were sent on it, and whether it still works. A link that goes down breaks
 * no socket, so a line that is quiet while calls wait for replies is pinged, and is silent if the ping gets no response.
 */
export class Line<Call> {
  readonly connection: Connection;
  readonly route: Route;
  /** By the id that each call has on this line. */
  readonly sent = new Map<number, Call>();
  readonly #context: CallContext;
  #lastId = 0;
  #health: 'responsive' | 'pinged' | 'silent' = 'responsive';
  /** When the health gets worse, unless a frame arrives. */
  #quietAt: Instant | undefined;
  /** When the line is given up, unless a frame arrives. */
  #giveUpAt: Instant | undefined;

  constructor(context: CallContext, connection: Connection, route: Route) {
    this.#context = context;
    this.connection = connection;
    this.route = route;
  }

  get isSilent(): boolean {
    return this.#health === 'silent';
  }

  get owesResponse(): boolean {
    return this.#giveUpAt !== undefined;
  }

  get nextDeadline(): Instant | undefined {
    return earliest(this.#quietAt, this.#giveUpAt);
  }

  /** Returns the id of the call on this line. A member rejects an id that does not rise, so a call that was overtaken gets a new one. */
  add(call: Call, id: number): number {
    this.#lastId = Math.max(id, this.#lastId + 1);
    this.sent.set(this.#lastId, call);
    return this.#lastId;
  }

  /** A frame has arrived. */
  responded(): void {
    this.#health = 'responsive';
    this.#quietAt = undefined;
    this.#giveUpAt = undefined;
  }

  /** One end has a new address, which breaks a connection without a word. It takes no calls until a frame arrives. */
  distrust(): void {
    this.#health = 'silent';
    this.#quietAt = undefined;
  }

  /** Starts the quiet time if calls wait for replies. */
  listen(now: Instant): void {
    if (this.#health === 'responsive' && this.sent.size > 0) this.#quietAt ??= this.#afterTimeout(now);
  }

  /** Closing a connection in use fails its other calls too, so a member that only pauses gets twice the time of a dial. */
  expectResponse(now: Instant): void {
    this.#giveUpAt ??= plusMs(now, 2 * this.#context.membership.options.streamTimeoutMs);
  }

  /** Returns false if the line must be given up. */
  wake(now: Instant): boolean {
    if (this.#giveUpAt !== undefined && this.#giveUpAt <= now) return false;
    if (this.#quietAt === undefined || this.#quietAt > now) return true;
    if (this.#health === 'responsive') {
      // A member responds to a cancel, also to that of an id which no call has.
      this.connection.send({ kind: 'cancel', id: 0 });
      this.#health = 'pinged';
      this.#quietAt = this.#afterTimeout(now);
    } else {
      this.#health = 'silent';
      this.#quietAt = undefined;
    }
    return true;
  }

  #afterTimeout(now: Instant): Instant {
    return plusMs(now, this.#context.membership.options.timeoutMs);
  }
}
