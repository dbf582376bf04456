import { unreachable, type ClusterId, type Core, type Instant, type NodeId, type Wake } from '@engram/kernel';
import { earliest } from '../instants.js';
import type { Identity } from '../member.js';
import { CallContext, callLimits, type CallLimits, type Membership } from './call-context.js';
import { Caller } from './caller.js';
import { readHello } from './hello.js';
import type { CallEffect, CallEvent } from './messages.js';
import { Responder } from './responder.js';

/**
 * Requests and messages between members, over kept connections. It runs beside `SwimCore` and shares none of its
 * streams, limits or deadlines, so no number of calls takes a stream from a probe.
 */
export class CallCore implements Core<CallEvent, CallEffect> {
  readonly #context: CallContext;
  readonly #caller: Caller;
  readonly #responder: Responder;

  constructor(cluster: ClusterId, membership: Membership, limits: CallLimits = callLimits) {
    this.#context = new CallContext(cluster, membership, limits);
    this.#caller = new Caller(this.#context);
    this.#responder = new Responder(this.#context);
  }

  /** The sender, if a frame asks this node to keep its stream. Any other frame belongs to `SwimCore`. */
  helloFrom(frame: Uint8Array): Identity | undefined {
    return readHello(this.#context, frame);
  }

  /** Whether a connection to this member is open or being opened. */
  isConnected(name: NodeId): boolean {
    return this.#caller.isConnected(name);
  }

  /** Whether a handler runs, or its reply waits to be sent. */
  get owesReplies(): boolean {
    return this.#responder.owesReplies;
  }

  handle(event: CallEvent | Wake, now: Instant): readonly CallEffect[] {
    this.#absorb(event, now);
    this.#caller.connect(now);
    return this.#context.takeEffects();
  }

  nextWake(): Instant | undefined {
    return earliest(this.#caller.nextDeadline, this.#responder.nextDeadline);
  }

  #absorb(event: CallEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'call':
        return this.#caller.start(event, now);
      case 'cancel':
        return this.#caller.cancel(event.call, now);
      case 'hello-received':
        return this.#responder.accept(event.stream, event.from, event.caller, now);
      case 'stream-received':
        return (event.stream > 0 ? this.#caller : this.#responder).received(event.stream, event.bytes, now);
      case 'stream-closed':
        return (event.stream > 0 ? this.#caller : this.#responder).closed(event.stream, event.reason);
      case 'handler-returned':
        return this.#responder.returned(event.run, event.bytes, now);
      case 'handler-failed':
        return this.#responder.failed(event.run, event, now);
      case 'member-changed':
        this.#caller.memberChanged(event.member, now);
        return this.#responder.memberChanged(event.member);
      case 'leaving':
        this.#responder.isLeaving = event.isLeaving;
        return;
      case 'stopped':
        this.#caller.stop({ code: 'shutting_down', message: event.reason });
        return this.#responder.stop({ code: 'shutting_down', message: event.reason });
      case 'wake':
        this.#caller.wake(now);
        return this.#responder.wake(now);
      default:
        return unreachable(event);
    }
  }
}
