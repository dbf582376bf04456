import {
  Driver,
  msBetween,
  type Clock,
  type EngramError,
  type Instant,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { printable } from '@engram/kernel/internal/node';
import {
  batchTopic,
  decodeBatch,
  decodeReceipt,
  encodeBatch,
  encodeReceipt,
  type Batch,
  type Receipt,
} from '../core/broadcasts/batch.js';
import { BroadcastCore, type BroadcastCoreEvent, type BroadcastEffect } from '../core/broadcasts/broadcast-core.js';
import { BroadcastInbox } from '../core/broadcasts/broadcast-inbox.js';
import { callLimits } from '../core/calls/call-context.js';
import { isTopic } from '../core/codec.js';
import type { MemberChange, RequestId, SwimCore, SwimEvent } from '../core/index.js';
import type { CallDriver } from './call-driver.js';
import type { BroadcastEvent } from './swim-events.js';
import type { RequestContext } from './swim-requests.js';
import { TurnBudget } from './turn-budget.js';
import { WaitingLine } from './waiting-line.js';

/** What broadcasts use of their node. */
export interface BroadcastParts {
  readonly membership: SwimCore;
  readonly calls: Pick<CallDriver, 'call' | 'handlers'>;
  readonly clock: Clock;
  readonly random: Random;
  /** Passes a request to the membership core, and settles with its answer. */
  readonly request: (eventOf: (request: RequestId) => SwimEvent) => Promise<void>;
  /** Runs the listeners before it returns. */
  readonly onBroadcast: (event: BroadcastEvent) => void;
  readonly onMissed: (from: NodeId) => void;
  /** The core has violated an invariant. */
  readonly onError: (error: unknown) => void;
}

/** Runs a `BroadcastCore` on the calls of a node, and delivers the batches of other members. */
export class BroadcastDriver {
  readonly #parts: BroadcastParts;
  readonly #core: BroadcastCore;
  readonly #driver: Driver<BroadcastCoreEvent, BroadcastEffect>;
  readonly #inbox: BroadcastInbox;
  readonly #waiting: WaitingLine;
  readonly #sending: TurnBudget;
  readonly #receiving: TurnBudget;
  /** Ends the wait of `drain`. */
  #onDrained: (() => void) | undefined;

  constructor(parts: BroadcastParts) {
    const { membership, calls, clock, random } = parts;
    this.#parts = parts;
    this.#core = new BroadcastCore(membership, random);
    this.#driver = new Driver(this.#core, clock, (effect) => this.#perform(effect));
    this.#inbox = new BroadcastInbox(2 * membership.options.membersMax);
    this.#sending = new TurnBudget(clock);
    this.#receiving = new TurnBudget(clock);
    this.#waiting = new WaitingLine({
      what: 'broadcasts',
      clock,
      waitMsMax: 60_000,
      lengthMax: 4_096,
      bytesMax: callLimits.bytesPerMemberMax,
      hasRoom: () =>
        this.#core.isClusterSmall
          ? this.#core.hasRoom(clock.now())
          : membership.stats().broadcastsQueued < membership.options.broadcastsMax,
    });
    calls.handlers.add(async (bytes, context) => encodeReceipt(await this.#receive(bytes, context)), {
      topic: batchTopic,
    });
  }

  get queued(): number {
    return this.#core.queued;
  }

  broadcast(topic: string, bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const { membership, request: ask } = this.#parts;
    const gossip = (): Promise<void> => ask((request) => ({ kind: 'broadcast', request, topic, bytes }));
    const isValid = (): boolean =>
      membership.phase === 'joined' && isTopic(topic) && bytes.length <= membership.options.broadcastBytesMax;
    // The membership core refuses an invalid broadcast, and says why.
    if (!isValid()) return gossip();
    return this.#waiting.run(bytes.length, signal, () => {
      if (!this.#core.isClusterSmall || !isValid()) return gossip();
      this.#dispatch({ kind: 'broadcast', topic, bytes });
      return this.#sending.step() ?? Promise.resolve();
    });
  }

  memberChanged({ kind, member }: MemberChange): void {
    if (member.id !== this.#parts.membership.self().id)
      this.#dispatch({ kind: 'member-changed', member, isForgotten: kind === 'member-forgotten' });
  }

  /** Must be called after each datagram, because gossip makes room too. */
  advance(): void {
    this.#waiting.advance();
    if (this.#onDrained && this.#isDrained) this.#onDrained();
  }

  /** Resolves when all reachable members have the broadcasts of this node, or at `deadline`. Undefined if they do. */
  drain(deadline: Instant): Promise<void> | undefined {
    if (this.#isDrained || this.#driver.stopped) return undefined;
    return new Promise((resolve) => {
      const cancel = this.#parts.clock.schedule(deadline, () => this.#onDrained?.());
      this.#onDrained = () => {
        this.#onDrained = undefined;
        cancel();
        resolve();
      };
    });
  }

  /** Drops what was not sent. New broadcasts are possible after the next join. */
  stop(error: EngramError): void {
    this.#waiting.rejectAll(error);
    this.#dispatch({ kind: 'stopped' });
  }

  close(error: EngramError): void {
    this.#driver.stop();
    this.#waiting.rejectAll(error);
    this.#onDrained?.();
  }

  get #isDrained(): boolean {
    return this.#waiting.isEmpty && this.#core.queued === 0 && !this.#parts.membership.isGossipingOwnBroadcasts;
  }

  #perform(effect: BroadcastEffect): void {
    if (effect.kind === 'send-batch') {
      const { id, via, batch } = effect;
      void this.#send(via, batch).then((receipt) => this.#dispatch({ kind: 'batch-finished', id, receipt }));
    } else {
      const { topic, bytes } = effect;
      // Only a node that has begun to leave refuses a copy.
      this.#parts
        .request((request) => ({ kind: 'broadcast', request, topic, bytes, isCopy: true }))
        .catch(() => undefined);
    }
  }

  #send(via: NodeId, batch: Batch): Promise<Receipt> {
    const { calls, membership } = this.#parts;
    const options = { topic: batchTopic, timeoutMs: membership.options.streamTimeoutMs, signal: undefined };
    return calls
      .call(via, encodeBatch(batch), options)
      .then(decodeReceipt, ({ code }: EngramError) =>
        via === batch.to && (code === 'route_not_found' || code === 'precondition_failed') ? 'gossip-only' : 'failed',
      );
  }

  async #receive(bytes: Uint8Array, context: RequestContext): Promise<Receipt> {
    const { membership, clock, onBroadcast, onMissed } = this.#parts;
    const batch = decodeBatch(bytes);
    if (!batch || membership.member(batch.to)?.generation !== batch.generation) return 'failed';
    if (batch.to !== membership.self().id) return this.#send(batch.to, batch);
    const items = this.#inbox.read(batch);
    while (!this.#driver.stopped) {
      const nextTurn = this.#receiving.step();
      if (nextTurn) {
        await nextTurn;
        if (context.signal.aborted) break;
        continue;
      }
      const { done, value } = items.next();
      if (done) return { joinedAgoMs: msBetween(membership.joinedAt, clock.now()) };
      if (value === 'gap') onMissed(batch.origin);
      else onBroadcast({ from: batch.origin, topic: value.topic, bytes: printable(new Uint8Array(value.bytes)) });
      // What listeners do after an `await` counts too, and the batches of other members get their share of the turn.
      await undefined;
    }
    return 'failed';
  }

  #dispatch(event: BroadcastCoreEvent): void {
    try {
      this.#driver.dispatch(event);
    } catch (error) {
      this.#parts.onError(error);
    }
    this.advance();
  }
}
