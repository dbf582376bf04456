import { Driver, EngramError, unreachable, type Clock, type Instant, type NodeId, type Random } from '@engram/kernel';
import {
  BroadcastCore,
  broadcastLimits,
  type BroadcastCoreEvent,
  type BroadcastEffect,
  type BroadcastLimits,
} from '../../core/broadcasts/broadcast-core.js';
import {
  decodeResponse,
  encodeUpdate,
  updateOverheadBytes,
  updateTopic,
  type Limit,
  type Segment,
  type UpdateResponse,
  type UpdateResult,
} from '../../core/broadcasts/update.js';
import { callLimits } from '../../core/requests/call-context.js';
import { notReady, tooLargeFor } from '../../core/requests/call-errors.js';
import { sizeTopic } from '../../core/requests/size-checks.js';
import { payloadBytesMax } from '../../core/transport/terms.js';
import { isTopic, topicBytesMax } from '../../core/transport/codec.js';
import type { Member, MemberChange, RequestId, SwimCore, SwimEvent } from '../../core/index.js';
import { tooLarge } from '../../core/membership/metadata.js';
import { BroadcastReceiver, type Accepted } from './broadcast-receiver.js';
import type { CallDriver } from '../requests/call-driver.js';
import type { OlderMembers } from '../membership/older-members.js';
import type { BroadcastEvent } from '../swim-events.js';
import { TurnBudget } from './turn-budget.js';
import { WaitingLine } from '../waiting-line.js';

/** A larger broadcast could be dropped from memory before it is sent. */
const storableBytesMax = broadcastLimits.keptBytesMax / 4;
const nothing = new Uint8Array(0);

/** What broadcasts use of their node. */
export interface BroadcastParts {
  readonly membership: SwimCore;
  readonly calls: Pick<CallDriver, 'call' | 'handlers' | 'isRefusal'>;
  readonly older: Pick<OlderMembers, 'has' | 'refuse'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: BroadcastLimits | undefined;
  /** Passes a request to the membership core, and settles with its answer. */
  readonly request: (eventOf: (request: RequestId) => SwimEvent) => Promise<void>;
  /** Runs the listeners before it returns. */
  readonly onBroadcast: (event: BroadcastEvent) => void;
  readonly onMissed: (from: NodeId) => void;
  readonly onWithheld: (effect: Extract<BroadcastEffect, { kind: 'withheld' }>) => void;
  /** The core has violated an invariant. */
  readonly onError: (error: unknown) => void;
}

/** Runs a `BroadcastCore` on the calls of a node. */
export class BroadcastDriver {
  readonly #parts: BroadcastParts;
  readonly #core: BroadcastCore;
  readonly #driver: Driver<BroadcastCoreEvent, BroadcastEffect>;
  readonly #waiting: WaitingLine;
  readonly #sending: TurnBudget;
  /** The effect of the update that is being dispatched. */
  #accepted: Accepted | undefined;
  /** Whether a large broadcast waits for the limits of members. Later ones wait behind it. */
  #isChecking = false;
  #closedBy: EngramError | undefined;
  /** Ends the wait of `drain`. */
  #onDrained: (() => void) | undefined;

  constructor(parts: BroadcastParts) {
    const { membership, calls, clock, random, limits } = parts;
    this.#parts = parts;
    this.#core = new BroadcastCore(membership, random, limits);
    this.#driver = new Driver(this.#core, clock, (effect) => this.#perform(effect));
    this.#sending = new TurnBudget(clock);
    this.#waiting = new WaitingLine({
      what: 'broadcasts',
      clock,
      waitMsMax: 60_000,
      lengthMax: 4_096,
      bytesMax: callLimits.bytesPerMemberMax,
      hasRoom: () => !this.#isChecking && this.#core.hasRoom(clock.now()),
    });
    const receiver = new BroadcastReceiver({
      membership,
      clock,
      isStopped: () => this.#driver.stopped,
      accept: (segments, at) => this.#accept(segments, at),
      status: () => this.#core.status(clock.now()),
      onBroadcast: parts.onBroadcast,
      onMissed: parts.onMissed,
    });
    calls.handlers.add((bytes, context) => receiver.receive(bytes, context), { topic: updateTopic });
  }

  get queued(): number {
    return this.#core.queued;
  }

  broadcast(topic: string, bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const refusal = this.#refusal(topic, bytes);
    if (refusal) return Promise.reject(refusal);
    return this.#waiting.run(bytes.length, signal, () =>
      bytes.length > payloadBytesMax(undefined)
        ? this.#checkAndAppend(topic, bytes, signal)
        : this.#append(topic, bytes),
    );
  }

  memberChanged({ kind, member }: MemberChange): void {
    if (kind === 'member-forgotten' || this.#parts.older.has(member.id)) this.forget(member);
    else this.#dispatch({ kind: 'member-changed', member, isForgotten: false });
  }

  /** The member gets no more broadcasts, and nothing waits for it. */
  forget(member: Member): void {
    this.#dispatch({ kind: 'member-changed', member, isForgotten: true });
  }

  /** Must be called after each datagram, because gossip makes room too. */
  advance(): void {
    this.#waiting.advance();
    if (this.#onDrained && this.#isDrained) this.#onDrained();
  }

  /** Resolves when the broadcasts that this node holds are handed over, or at `deadline`. Undefined if they are. */
  drain(seekAt: Instant, deadline: Instant): Promise<void> | undefined {
    if (this.#parts.membership.phase !== 'joined') return undefined;
    this.#dispatch({ kind: 'leaving', seekAt });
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

  /** Rejects the calls that wait. New broadcasts are possible after the next join. */
  stop(error: EngramError): void {
    this.#waiting.rejectAll(error);
    this.#dispatch({ kind: 'left' });
  }

  close(error: EngramError): void {
    this.#closedBy = error;
    this.#driver.stop();
    this.#waiting.rejectAll(error);
    this.#onDrained?.();
  }

  get #isDrained(): boolean {
    const isWaiting = this.#isChecking || !this.#waiting.isEmpty;
    return !isWaiting && this.#core.isHandedOver && !this.#parts.membership.isGossipingOwnBroadcasts;
  }

  #append(topic: string, bytes: Uint8Array): Promise<void> {
    if (this.#parts.membership.phase !== 'joined') return Promise.reject(notJoined(this.#parts.membership.phase));
    this.#dispatch({ kind: 'broadcast', topic, bytes });
    return this.#sending.step() ?? Promise.resolve();
  }

  /** A member that does not respond within a period does not hold the broadcast up. Its link omits what it does not take. */
  async #checkAndAppend(topic: string, bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const { calls, membership } = this.#parts;
    const options = { topic: sizeTopic, timeoutMs: membership.options.periodMs, signal, checkedBytes: bytes.length };
    this.#isChecking = true;
    const failures = await Promise.all(
      this.#core.receivers().map((to) => calls.call(to, nothing, options).catch((error: unknown) => error)),
    );
    this.#isChecking = false;
    // The broadcasts behind this one start in a later microtask.
    queueMicrotask(() => this.advance());
    signal?.throwIfAborted();
    if (this.#closedBy) throw this.#closedBy;
    const refusal = failures.find((failure) => limitOf(failure) !== undefined) as EngramError | undefined;
    if (!refusal) return this.#append(topic, bytes);
    const { code, message, hint, details } = refusal;
    throw new EngramError(code, message.replace('a request', 'a broadcast'), { hint, details });
  }

  #refusal(topic: string, { length }: Uint8Array): EngramError | undefined {
    const { phase, options, peers } = this.#parts.membership;
    if (phase !== 'joined') return notJoined(phase);
    if (this.#core.isSeekingSuccessor) return notJoined('leaving');
    if (!isTopic(topic)) return new EngramError('invalid_argument', `a topic has 1 to ${topicBytesMax} bytes of UTF-8`);
    if (length <= options.broadcastBytesMax) return undefined;
    const bytesMax = Math.min(Math.max(options.messageBytesMax, options.broadcastBytesMax), storableBytesMax);
    if (length > bytesMax) return new EngramError('payload_too_large', tooLarge('a broadcast', length, bytesMax));
    const limitedBy = peers.tooSmallFor(length);
    if (limitedBy !== undefined) {
      const excess = { limitedBy, bytes: length, bytesMax: payloadBytesMax(peers.of(limitedBy)), isTold: true };
      const { code, message, hint, details } = tooLargeFor('a broadcast', excess);
      return new EngramError(code, message, { hint: hint!, details: { ...details, member: limitedBy } });
    }
    const member = this.#core.gossipingMember;
    if (member === undefined) return undefined;
    return new EngramError('payload_too_large', tooLarge('a broadcast', length, options.broadcastBytesMax), {
      hint: `${member} runs the core of @engram/swim alone, and gets broadcasts only by gossip. Start it with createSwim.`,
    });
  }

  #perform(effect: BroadcastEffect): void {
    switch (effect.kind) {
      case 'send-update':
        void this.#sendUpdate(effect.to, effect.segments).then((response) =>
          this.#dispatch({ kind: 'update-finished', id: effect.id, ...response }),
        );
        return;
      case 'withheld':
        return this.#parts.onWithheld(effect);
      case 'deliver':
        this.#accepted = effect;
        return;
      case 'gossip-copy': {
        const { topic, bytes, origin, number } = effect;
        const copy = { kind: 'broadcast', topic, bytes, isCopy: true, original: { origin, number } } as const;
        // Only a node that has begun to leave refuses a copy.
        this.#parts.request((request) => ({ ...copy, request })).catch(() => undefined);
        return;
      }
      default:
        return unreachable(effect);
    }
  }

  /** Undefined if the driver has stopped. */
  #accept(segments: readonly Segment[], at: Instant): Accepted | undefined {
    this.#dispatch({ kind: 'update-received', segments, at });
    const accepted = this.#accepted;
    this.#accepted = undefined;
    return accepted;
  }

  async #sendUpdate(to: NodeId, segments: readonly Segment[]): Promise<UpdateResponse> {
    const { membership, calls, older } = this.#parts;
    const member = membership.member(to);
    const update = encodeUpdate(segments);
    const checkedBytes = update.length - updateOverheadBytes;
    const options = {
      topic: updateTopic,
      timeoutMs: membership.options.streamTimeoutMs,
      signal: undefined,
      checkedBytes,
    };
    const response = await calls.call(to, update, options).then(decodeResponse, (error: EngramError) => ({
      result: older.has(to) ? ('failed' as const) : resultOf(error),
      isRefused: calls.isRefusal(error),
      limit: limitOf(error),
    }));
    if (member && response.result === 'unreadable') older.refuse(member);
    return { ...response, hasTerms: membership.peers.of(to) !== undefined };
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

function notJoined(phase: SwimCore['phase']): EngramError {
  const { code, message, hint } = notReady(phase, 'broadcasting');
  return new EngramError(code, message, { ...(hint !== undefined && { hint }) });
}

function resultOf({ code }: EngramError): UpdateResult {
  // A program that drives the membership core itself takes no requests.
  if (code === 'precondition_failed') return 'gossip';
  return code === 'route_not_found' ? 'unreadable' : 'failed';
}

/** The limit of another member that a call has exceeded, if it has failed for that reason. */
function limitOf(failure: unknown): Limit | undefined {
  if (!(failure instanceof EngramError) || failure.code !== 'payload_too_large') return undefined;
  const { limitedBy, bytesMax } = failure.details as Partial<Limit>;
  return limitedBy === undefined || bytesMax === undefined ? undefined : { limitedBy, bytesMax };
}
