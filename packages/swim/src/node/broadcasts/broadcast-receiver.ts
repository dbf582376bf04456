import { msBetween, type Clock, type Instant, type NodeId } from '@engram/kernel';
import { encodeReceipt, readBatch, unpack, type Batch, type Receipt } from '../../core/broadcasts/batch.js';
import { BroadcastInbox } from '../../core/broadcasts/broadcast-inbox.js';
import type { Delivery } from '../../core/broadcasts/broadcast-store.js';
import { encodeResponse, formatOf, readUpdate, type Segment, type Status } from '../../core/broadcasts/update.js';
import type { SwimCore } from '../../core/index.js';
import type { BroadcastEvent } from '../swim-events.js';
import type { RequestContext } from '../requests/swim-requests.js';
import { TurnBudget } from './turn-budget.js';

/** What the core makes of an update. */
export interface Accepted {
  readonly deliveries: readonly Delivery[];
  readonly ends: readonly number[];
}

export interface ReceiverParts {
  readonly membership: SwimCore;
  readonly clock: Clock;
  readonly isStopped: () => boolean;
  readonly accept: (segments: readonly Segment[], at: Instant) => Accepted | undefined;
  readonly status: () => Status;
  /** Passes a batch of release 0.6.0 on to the member that it is for. */
  readonly relay: (batch: Batch) => Promise<Receipt>;
  readonly presentBytes: (bytes: Uint8Array) => Uint8Array;
  readonly onBroadcast: (event: BroadcastEvent) => void;
  readonly onMissed: (from: NodeId) => void;
}

/** Answers the requests that carry broadcasts, after the listeners have run. */
export class BroadcastReceiver {
  readonly #parts: ReceiverParts;
  readonly #inbox: BroadcastInbox;
  readonly #budget: TurnBudget;
  /** Updates take turns, because two of them may continue the same log. */
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(parts: ReceiverParts) {
    this.#parts = parts;
    this.#inbox = new BroadcastInbox(2 * parts.membership.options.membersMax);
    this.#budget = new TurnBudget(parts.clock);
  }

  async receive(bytes: Uint8Array, context: RequestContext): Promise<Uint8Array> {
    const items = unpack(bytes);
    const segments = readUpdate(items);
    if (!segments) return encodeReceipt(await this.#receiveBatch(readBatch(items)));
    const at = this.#parts.clock.now();
    const ends = this.#lastUpdate.then(() => this.#receiveUpdate(segments, at, context));
    this.#lastUpdate = ends.catch(() => undefined);
    return encodeResponse(await ends, this.#parts.status(), formatOf(items)!);
  }

  /** Without ends, the caller repeats the update. */
  async #receiveUpdate(segments: readonly Segment[], at: Instant, context: RequestContext): Promise<readonly number[]> {
    const { clock, membership, accept } = this.#parts;
    const hasWaitedLong = msBetween(at, clock.now()) > membership.options.periodMs;
    const accepted = hasWaitedLong && context.signal.aborted ? undefined : accept(segments, at);
    if (!accepted) return [];
    return (await this.#deliver(accepted.deliveries.values())) ? accepted.ends : [];
  }

  async #receiveBatch(batch: Batch | undefined): Promise<Receipt> {
    const { membership, clock, relay } = this.#parts;
    if (!batch || membership.member(batch.to)?.generation !== batch.generation) return 'failed';
    if (batch.to !== membership.self().id) return relay(batch);
    if (!(await this.#deliver(this.#deliveriesOf(batch)))) return 'failed';
    return { joinedAgoMs: msBetween(membership.joinedAt, clock.now()) };
  }

  *#deliveriesOf(batch: Batch): Generator<Delivery> {
    for (const item of this.#inbox.read(batch))
      yield { from: batch.origin, broadcast: item === 'gap' ? undefined : item };
  }

  /** False if the node was closed before the last delivery. */
  async #deliver(deliveries: Iterator<Delivery>): Promise<boolean> {
    const { isStopped, presentBytes, onBroadcast, onMissed } = this.#parts;
    while (!isStopped()) {
      const nextTurn = this.#budget.step();
      if (nextTurn) {
        await nextTurn;
        continue;
      }
      const next = deliveries.next();
      if (next.done) return true;
      const { from, broadcast } = next.value;
      if (broadcast)
        onBroadcast({ from, topic: broadcast.topic, bytes: presentBytes(new Uint8Array(broadcast.bytes)) });
      else onMissed(from);
      // What listeners do after an `await` counts too.
      await undefined;
    }
    return false;
  }
}
