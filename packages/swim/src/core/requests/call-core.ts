import { unreachable, type Core, type Instant, type NodeId, type Wake } from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import type { Member } from '../membership/member.js';
import type { ProbeOutcome, StreamId } from '../messages.js';
import { CallContext, type CallSettings } from './call-context.js';
import { Callbacks } from './callbacks.js';
import { Caller } from './caller.js';
import { Dialer, type Outcome } from './dialer.js';
import { packetOf, readCallbackRequest, readOpening, type Opening } from './hello.js';
import type { CallEffect, CallError, CallEvent } from './messages.js';
import { PortCheck } from './port-check.js';
import { Responder } from './responder.js';
import { RouteTable } from './route-table.js';
import { RouteWatch } from './route-watch.js';
import { SizeChecks } from './size-checks.js';
import { Tunnels } from './tunnels.js';

/**
 * Requests and messages between members, over kept connections. It runs beside `SwimCore` and shares none of its
 * streams, limits or deadlines, so no number of calls takes a stream from a probe.
 *
 *     caller, responder    the two ends of a connection
 *     dialer               finds a route for a connection: direct, by callback or through a tunnel
 *     callbacks, tunnels   serve the dialers of other members
 *     size-checks          keep frames off a connection that its member does not take
 *     route-watch          finds members without a route
 *     port-check           finds blocked protocols
 */
export class CallCore implements Core<CallEvent, CallEffect> {
  readonly #context: CallContext;
  readonly #routes: RouteTable;
  readonly #dialer: Dialer;
  readonly #sizes: SizeChecks;
  readonly #caller: Caller;
  readonly #responder: Responder;
  readonly #callbacks: Callbacks;
  readonly #tunnels: Tunnels;
  readonly #watch: RouteWatch;
  readonly #ports: PortCheck;

  constructor(settings: CallSettings) {
    const context = new CallContext(settings);
    this.#context = context;
    this.#routes = new RouteTable(context.random.fork('relays'));
    this.#dialer = new Dialer(context, this.#routes, (outcome, now) => this.#searched(outcome, now));
    this.#sizes = new SizeChecks(context, this.#dialer);
    this.#caller = new Caller(context, this.#dialer, this.#routes, this.#sizes);
    this.#responder = new Responder(context, this.#sizes);
    this.#callbacks = new Callbacks(context, this.#responder);
    this.#tunnels = new Tunnels(context, this.#dialer);
    this.#watch = new RouteWatch(context, this.#dialer, (name) => this.#isConnectedDirectly(name));
    this.#ports = new PortCheck(context, this.#dialer);
  }

  /** Defined if a frame asks this node to keep its stream. Any other frame belongs to `SwimCore`. */
  openingOf(frame: Uint8Array): Opening | undefined {
    const opening = readOpening(this.#context, frame);
    return opening?.target === this.#context.membership.self().id ? opening : undefined;
  }

  /** Whether a datagram may concern this core. `SwimCore` gets it either way. */
  wantsDatagram(bytes: Uint8Array): boolean {
    return this.#dialer.awaitsAcks || this.#ports.awaitsAcks || readCallbackRequest(this.#context, bytes) !== undefined;
  }

  /** Whether a connection to this member is open or being opened. */
  isConnected(name: NodeId): boolean {
    return this.#caller.isConnected(name);
  }

  /** Whether a handler runs, or its reply waits to be sent. */
  get owesReplies(): boolean {
    return this.#responder.owesReplies;
  }

  /** Whether a rare message, such as a last word, is on its way. */
  get hasRareMessages(): boolean {
    return this.#caller.hasRareMessages;
  }

  handle(event: CallEvent | Wake, now: Instant): readonly CallEffect[] {
    this.#absorb(event, now);
    this.#caller.connect(now);
    this.#watch.check(now);
    return this.#context.takeEffects();
  }

  nextWake(): Instant | undefined {
    return earliest(
      this.#caller.nextDeadline,
      this.#responder.nextDeadline,
      this.#dialer.nextDeadline,
      this.#sizes.nextDeadline,
      this.#callbacks.nextDeadline,
      this.#tunnels.nextDeadline,
      this.#watch.nextDeadline,
      this.#ports.nextDeadline,
    );
  }

  #absorb(event: CallEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'call':
        return this.#caller.start(event, now);
      case 'cancel':
        return this.#caller.cancel(event.call, now);
      case 'stream-opened':
        return this.#opened(event, now);
      case 'stream-connected':
        return this.#dialer.connected(event.stream);
      case 'stream-received':
        return this.#received(event.stream, event.bytes, now);
      case 'stream-closed':
        return this.#closed(event.stream, event.reason, now);
      case 'datagram-received':
        return this.#heard(event.bytes, now);
      case 'probe-finished':
        return this.#probed(event.member, event.outcome, now);
      case 'handler-returned':
        return this.#responder.returned(event.run, event.bytes, now);
      case 'handler-failed':
        return this.#responder.failed(event.run, event, now);
      case 'member-changed':
        return this.#memberChanged(event.member, now);
      case 'moved':
        this.#ports.stop();
        return this.#caller.moved(now);
      case 'leaving':
        this.#responder.isLeaving = event.isLeaving;
        return;
      case 'stopped':
        return this.#stop({ code: 'shutting_down', message: event.reason });
      case 'wake':
        return this.#wake(now);
      default:
        return unreachable(event);
    }
  }

  #isConnectedDirectly(name: NodeId): boolean {
    return this.#caller.isConnected(name) && this.#routes.detourTo(name) === undefined;
  }

  #opened({ stream, from, opening }: Extract<CallEvent, { kind: 'stream-opened' }>, now: Instant): void {
    if (opening.kind === 'hello') this.#responder.accept(stream, from, opening, now);
    else if (opening.kind === 'tunnel') this.#tunnels.accept(stream, opening, now);
    else this.#dialer.calledBack(stream, opening, now);
  }

  /** Each stream belongs to one part. Its id does not show which, because a callback swaps the roles. */
  #received(stream: StreamId, bytes: Uint8Array, now: Instant): void {
    if (this.#caller.received(stream, bytes, now) || this.#tunnels.received(stream, bytes, now)) return;
    if (this.#dialer.received(stream, bytes, now) || this.#callbacks.received(stream, bytes, now)) return;
    if (!this.#sizes.received(stream, now)) this.#responder.received(stream, bytes, now);
  }

  #closed(stream: StreamId, reason: string, now: Instant): void {
    this.#caller.closed(stream, reason, now);
    this.#responder.closed(stream, reason);
    this.#dialer.closed(stream, reason, now);
    this.#sizes.closed(stream, now);
    this.#callbacks.close(stream);
    this.#tunnels.closed(stream);
  }

  #heard(bytes: Uint8Array, now: Instant): void {
    const request = readCallbackRequest(this.#context, bytes);
    if (request) return this.#callbacks.requested(request, now);
    const packet = packetOf(this.#context, bytes, 'datagram');
    if (!packet) return;
    this.#dialer.heard(packet, now);
    this.#ports.heard(packet, now);
    this.#watch.answered(packet.from.id);
  }

  #probed(name: NodeId, outcome: ProbeOutcome, now: Instant): void {
    this.#watch.resume(now);
    if (outcome === 'failed') return;
    this.#watch.answered(name);
    this.#ports.answered(name);
    if (outcome === 'acked') this.#ports.worked(name, 'UDP');
    else this.#ports.failed(name, 'UDP', now);
  }

  #searched({ member, route, isPortOpen }: Outcome, now: Instant): void {
    if (isPortOpen) this.#ports.worked(member.id, 'TCP');
    else this.#ports.failed(member.id, 'TCP', now);
    if (route === undefined) return this.#watch.missed(member);
    this.#ports.answered(member.id);
    this.#watch.found(member);
  }

  #memberChanged(member: Member, now: Instant): void {
    this.#routes.memberChanged(member);
    this.#sizes.memberChanged(member);
    this.#caller.memberChanged(member, now);
    this.#responder.memberChanged(member);
    this.#watch.memberChanged(member, now);
    this.#ports.memberChanged(member, now);
  }

  #stop(error: CallError): void {
    this.#caller.stop(error);
    this.#responder.stop(error);
    this.#sizes.stop();
    this.#callbacks.stop();
    this.#tunnels.stop();
    this.#watch.stop();
    this.#ports.stop();
  }

  #wake(now: Instant): void {
    this.#caller.wake(now);
    this.#responder.wake(now);
    this.#dialer.wake(now);
    this.#sizes.wake(now);
    this.#callbacks.wake(now);
    this.#tunnels.wake(now);
    this.#watch.wake(now);
    this.#ports.wake(now);
  }
}
