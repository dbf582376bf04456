import { after, Driver, EngramError, unreachable, type Clock, type NodeId } from '@engram/kernel';
import type { VersionRange } from '@engram/kernel/internal/core';
import { printable } from '@engram/kernel/internal/node';
import { firstCallStream, type CallSettings } from '../../core/requests/call-context.js';
import { CallCore } from '../../core/requests/call-core.js';
import { notReady } from '../../core/requests/call-errors.js';
import type { CallEffect, CallError, CallEvent, CallId, Protocol } from '../../core/requests/messages.js';
import type { Address, Member, ProbeOutcome, Rejection, StreamId } from '../../core/index.js';
import { leavePatienceMs } from '../../core/membership/leaving.js';
import { tooLarge } from '../../core/membership/metadata.js';
import { AbortWatch } from '../abort-watch.js';
import type { CallOptions } from './call-arguments.js';
import { decodeErrorParts } from './handler-errors.js';
import type { HandlerBugs } from './handler-bugs.js';
import { Handlers } from './handlers.js';
import type { Sockets } from '../transport/sockets.js';

/** What calls use of their node. */
export interface CallParts extends CallSettings {
  readonly clock: Clock;
  readonly sockets: Sockets;
  /** Sends a message on a stream of its own. */
  readonly sendAlone: (to: NodeId, bytes: Uint8Array, signal: AbortSignal | undefined) => Promise<void>;
  /** The error of every call to this member, if there is one. */
  readonly refusalOf: (to: NodeId) => EngramError | undefined;
  readonly onMessage: (from: NodeId, bytes: Uint8Array) => void;
  readonly onProbeWanted: (name: NodeId) => void;
  readonly onRestartSeen: (name: NodeId) => void;
  readonly onRouteChanged: (name: NodeId, hasRoute: boolean) => void;
  readonly onStranger: (member: Member, versions: VersionRange) => void;
  readonly onPortBlocked: (member: Member, protocols: readonly Protocol[]) => void;
  readonly onRejected: (reason: Rejection, from: Address) => void;
  readonly onHandlerError?: ((error: unknown) => void) | undefined;
  readonly handlerBugs?: HandlerBugs | undefined;
  /** The core has violated an invariant. */
  readonly onError: (error: unknown) => void;
}

type CallFailed = Extract<CallEffect, { kind: 'call-failed' }>;

interface Pending {
  readonly to: NodeId;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (bytes: Uint8Array) => void;
  readonly reject: (error: unknown) => void;
  readonly unwatch: (() => void) | undefined;
}

/** The dialer asks relays after 1.25 timeouts of a probe. The rest is for their round trips. */
const detourTimeouts = 1.375;

/** Runs a `CallCore` on the transport of a node. */
export class CallDriver {
  readonly handlers: Handlers;
  readonly #parts: CallParts;
  readonly #core: CallCore;
  readonly #driver: Driver<CallEvent, CallEffect>;
  readonly #pending = new Map<CallId, Pending>();
  readonly #aborts = new AbortWatch();
  /** Streams of other members that began with an opening of `hello.ts`. */
  readonly #accepted = new Set<StreamId>();
  /** Both ends of this node's connection to itself. Their ids differ in the sign. */
  readonly #local = new Set<StreamId>();
  /** What is on its way over that connection. A stream keeps its order, which `soon` does not promise. */
  readonly #localEvents: CallEvent[] = [];
  readonly #refused = new WeakSet<EngramError>();
  #nextCall: CallId = 1;
  /** Ends the wait of `drain`. */
  #onDrained: (() => void) | undefined;
  #awaitsMessages = false;

  constructor(parts: CallParts) {
    this.#parts = parts;
    this.handlers = new Handlers(
      parts.clock,
      (outcome) => this.#dispatch(outcome),
      parts.onHandlerError,
      parts.handlerBugs,
    );
    this.#core = new CallCore(parts);
    this.#driver = new Driver(this.#core, parts.clock, (effect) => {
      this.#perform(effect);
      if (this.#onDrained && this.#isDrained) this.#onDrained();
    });
  }

  isConnected(name: NodeId): boolean {
    return this.#core.isConnected(name);
  }

  /** Whether this error of a call means that no process listens at the member's address. */
  isRefusal(error: EngramError): boolean {
    return this.#refused.has(error);
  }

  call(to: NodeId, bytes: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { topic, timeoutMs, signal, isRare, checkedBytes } = options;
    const refusal = this.#parts.refusalOf(to);
    if (refusal) return Promise.reject(refusal);
    return new Promise((resolve, reject) => {
      const call = this.#nextCall++;
      const unwatch =
        signal &&
        this.#aborts.add(signal, () => {
          this.#settle(call)?.reject(signal.reason);
          this.#dispatch({ kind: 'cancel', call });
        });
      this.#pending.set(call, { to, signal, resolve, reject, unwatch });
      this.#dispatch({ kind: 'call', call, to, topic, bytes, timeoutMs, isRare, checkedBytes });
    });
  }

  /** Throws what every call of a query would fail with. */
  checkQuery(bytes: Uint8Array): void {
    const {
      phase,
      options: { messageBytesMax },
    } = this.#parts.membership;
    const notRun = { details: { mayHaveRun: false } };
    if (phase !== 'joined') throw errorOf(notReady(phase, 'a query'), notRun.details);
    if (bytes.length > messageBytesMax)
      throw new EngramError('payload_too_large', tooLarge('a query', bytes.length, messageBytesMax), notRun);
  }

  /** Returns false if the frame belongs to the membership protocol. */
  takesFrame(stream: StreamId, from: Address, bytes: Uint8Array): boolean {
    if (this.#owns(stream)) {
      this.#dispatch({ kind: 'stream-received', stream, bytes });
      return true;
    }
    // The membership core would respond to an opening with an ack.
    const opening = stream < 0 && this.#isTakingPart && this.#core.openingOf(bytes);
    if (!opening) return false;
    this.#accepted.add(stream);
    this.#parts.sockets.keep(stream);
    this.#dispatch({ kind: 'stream-opened', stream, from, opening });
    return true;
  }

  /** Returns false if the stream belongs to the membership protocol. */
  takesClose(stream: StreamId, reason: string): boolean {
    if (!this.#owns(stream)) return false;
    this.#dispatch({ kind: 'stream-closed', stream, reason });
    return true;
  }

  connected(stream: StreamId): void {
    if (this.#owns(stream)) this.#dispatch({ kind: 'stream-connected', stream });
  }

  /** Must be called for each datagram. */
  seeDatagram(bytes: Uint8Array): void {
    if (this.#isTakingPart && this.#core.wantsDatagram(bytes)) this.#dispatch({ kind: 'datagram-received', bytes });
  }

  probeFinished(member: NodeId, outcome: ProbeOutcome): void {
    this.#dispatch({ kind: 'probe-finished', member, outcome });
  }

  /** This node advertises another address. */
  moved(): void {
    this.#dispatch({ kind: 'moved' });
  }

  memberChanged(member: Member): void {
    this.#dispatch({ kind: 'member-changed', member });
  }

  /**
   * Refuses new requests until `resume`. Resolves when those that have begun are answered, or after `limitMs`. Rare messages
   * get only the time for a detour, because their member may be silent. Undefined if there is nothing to wait for.
   */
  drain(limitMs: number): Promise<void> | undefined {
    this.#dispatch({ kind: 'leaving', isLeaving: true });
    this.#awaitsMessages = true;
    if (this.#isDrained) return undefined;
    const { clock, membership } = this.#parts;
    const messagesMs = Math.max(leavePatienceMs, detourTimeouts * membership.options.timeoutMs);
    return new Promise((resolve) => {
      const cancel = after(clock, limitMs, () => this.#onDrained?.());
      const cancelMessages = after(clock, messagesMs, () => {
        this.#awaitsMessages = false;
        if (this.#isDrained) this.#onDrained?.();
      });
      this.#onDrained = () => {
        this.#onDrained = undefined;
        cancel();
        cancelMessages();
        resolve();
      };
    });
  }

  resume(): void {
    this.#dispatch({ kind: 'leaving', isLeaving: false });
  }

  /** Ends all calls and connections. New ones are possible after the next join. */
  stop(reason: string): void {
    this.#dispatch({ kind: 'stopped', reason });
  }

  close(error: EngramError): void {
    this.#driver.stop();
    this.#onDrained?.();
    // The core may have failed, so it is not asked which calls it has sent.
    for (const [call, { to }] of this.#pending)
      this.#settle(call)?.reject(errorOf(error, { member: to, mayHaveRun: true }));
    this.handlers.abortAll(error);
  }

  get #isDrained(): boolean {
    return !this.#core.owesReplies && !(this.#awaitsMessages && this.#core.hasRareMessages);
  }

  get #isTakingPart(): boolean {
    const { phase } = this.#parts.membership;
    return phase === 'joined' || phase === 'leaving';
  }

  #owns(stream: StreamId): boolean {
    return stream >= firstCallStream || this.#accepted.has(stream);
  }

  #perform(effect: CallEffect): void {
    switch (effect.kind) {
      case 'open-stream':
        return this.#open(effect.stream, effect.to, effect.bytes);
      case 'send-stream':
        return this.#send(effect.stream, effect.bytes);
      case 'close-stream':
        return this.#end(effect.stream);
      case 'send-datagram':
        return this.#parts.sockets.sendDatagram(effect.to, effect.bytes);
      case 'probe-wanted':
        return this.#parts.onProbeWanted(effect.name);
      case 'restart-seen':
        return this.#parts.onRestartSeen(effect.name);
      case 'route-changed':
        return this.#parts.onRouteChanged(effect.name, effect.hasRoute);
      case 'stranger-seen':
        return this.#parts.onStranger(effect.member, effect.versions);
      case 'port-blocked':
        return this.#parts.onPortBlocked(effect.member, effect.protocols);
      case 'call-answered':
        return this.#settle(effect.call)?.resolve(presented(effect.bytes));
      case 'call-failed': {
        const pending = this.#settle(effect.call);
        if (!pending) return;
        const error = this.#failureOf(effect, pending.to);
        if (effect.error.isRefused) this.#refused.add(error);
        return pending.reject(error);
      }
      case 'message-returned': {
        const pending = this.#settle(effect.call);
        return void (
          pending &&
          this.#parts
            .sendAlone(pending.to, effect.bytes, pending.signal)
            .then(() => pending.resolve(new Uint8Array(0)), pending.reject)
        );
      }
      case 'run-handler':
        return this.handlers.run({ ...effect, bytes: presented(effect.bytes) });
      case 'abort-handler':
        return this.handlers.abort(effect.run, errorOf(effect.error));
      case 'message-received':
        return this.#parts.onMessage(effect.from, presented(effect.bytes));
      case 'rejected':
        return this.#parts.onRejected(effect.reason, effect.from);
      default:
        return unreachable(effect);
    }
  }

  #failureOf({ error, errorParts, mayHaveRun }: CallFailed, member: NodeId): EngramError {
    const details = { ...error.details, member, mayHaveRun };
    const thrown = errorParts && decodeErrorParts(errorParts);
    if (!thrown) return errorOf(error, details);
    // The handler may have passed on the error of a request of its own. `details` are about this request.
    return errorOf({ ...error, ...thrown }, { ...thrown.details, ...details });
  }

  #open(stream: StreamId, to: Address | undefined, hello: Uint8Array): void {
    if (to !== undefined) return this.#parts.sockets.open(stream, to, hello);
    const self = this.#parts.membership.self();
    this.#local.add(stream).add(-stream);
    const opening = { kind: 'hello', from: self, target: self.id, token: 0, readsTerms: true } as const;
    this.#locally({ kind: 'stream-opened', stream: -stream, from: self.address, opening });
  }

  #send(stream: StreamId, frame: Uint8Array): void {
    if (!this.#local.has(stream)) return this.#parts.sockets.send(stream, frame);
    // The encoder writes all frames into one buffer, which the application must not see.
    this.#locally({ kind: 'stream-received', stream: -stream, bytes: new Uint8Array(frame) });
  }

  #end(stream: StreamId): void {
    this.#accepted.delete(stream);
    if (!this.#local.delete(stream)) return this.#parts.sockets.end(stream);
    this.#locally({ kind: 'stream-closed', stream: -stream, reason: 'ended by the other side' });
  }

  /** Takes a turn of the event loop, so that a loop of requests to this node itself does not starve its probes. */
  #locally(event: CallEvent): void {
    this.#localEvents.push(event);
    this.#parts.clock.soon(() => this.#dispatch(this.#localEvents.shift()!));
  }

  #settle(call: CallId): Pending | undefined {
    const pending = this.#pending.get(call);
    this.#pending.delete(call);
    pending?.unwatch?.();
    return pending;
  }

  #dispatch(event: CallEvent): void {
    try {
      this.#driver.dispatch(event);
    } catch (error) {
      this.#parts.onError(error);
    }
  }
}

function errorOf({ code, message, hint }: CallError, details: Record<string, unknown> = {}): EngramError {
  return new EngramError(code, message, { details, ...(hint !== undefined && { hint }) });
}

function presented(bytes: Uint8Array): Uint8Array {
  return printable(plain(bytes));
}

/** Decryption yields a Buffer, whose `slice` does not copy. A keyring must not change what programs get. */
function plain(bytes: Uint8Array): Uint8Array {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
