import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import { Deadlines } from '../deadlines.js';
import type { Member } from '../membership/member.js';
import { refusals } from '../membership/refusal-check.js';
import type { StreamId } from '../messages.js';
import type { Packet } from '../transport/wire.js';
import type { CallContext } from './call-context.js';
import { decodeCallFrame, type Hop } from './frames.js';
import {
  encodeCallbackRequest,
  encodeOpening,
  ownOpening,
  packetOf,
  readOtherResponse,
  type Opening,
} from './hello.js';
import type { Route, RouteTable } from './route-table.js';

/** A stream on which a member has responded to the hello. It now belongs to whoever asked for it. */
export interface Found {
  readonly stream: StreamId;
  readonly route: Route;
  readonly relay: Hop | undefined;
  readonly response: Uint8Array;
}

export interface Dial {
  readonly member: Member;
  /**
   * - `call`: all routes, beginning with the one that worked last. If the member is lost, a failed dial ends the search, so
   *   that calls to a crashed member fail at once.
   * - `check`: all routes, and the direct one has its head start.
   * - `tunnel`: like `call`, but without relays, so that no tunnel leads through two of them.
   * - `direct`: no other route.
   */
  readonly purpose: 'call' | 'check' | 'tunnel' | 'direct';
  /** @default the hello of this node */
  readonly hello?: Opening;
  readonly onFound: (found: Found, now: Instant) => void;
  readonly onFailed: (reason: string, now: Instant) => void;
}

/** How a search has ended. */
export interface Outcome {
  readonly member: Member;
  /** Undefined for a call or a check that found none. */
  readonly route: Route | undefined;
  /** The direct attempt got a response, or was connected and still waited for one. */
  readonly isPortOpen: boolean;
}

/** A dial in progress. */
export interface Search {
  readonly dial: Dial;
  readonly hello: Opening;
  readonly endAt: Instant;
  readonly attempts: Set<Attempt>;
  readonly askedRelays: Set<NodeId>;
  /** Whether the direct attempt is connected. */
  isConnected: boolean;
  /** Why the direct attempt failed. */
  reason: string | undefined;
  /** The number of the callback request, while a callback is welcome. */
  token: number | undefined;
  /** When the callback is next requested, or given up if no asks are left. */
  askAt: Instant | undefined;
  asksLeft: number;
  /** When relays are next asked. Undefined if no more may be. */
  relayAt: Instant | undefined;
  hasAskedRelays: boolean;
}

interface Attempt {
  readonly stream: StreamId;
  readonly search: Search;
  readonly route: Route;
  /** False while a relay has not sent its own welcome. */
  hasSentHello: boolean;
  /** Whether the next member on the route was known to speak version 3 or later. */
  readonly isTold: boolean;
  relay?: Hop;
}

/** A callback is requested this often within one timeout of a probe, because datagrams get lost. */
const asksMax = 4;
/** A member that has got the request has so many probe timeouts to dial back. */
const callbackTimeouts = 4;
const relaysPerRound = 3;
/** If half of all members cannot relay, one search in 500 asks none that can. */
const relaysMax = 9;
/** Further searches wait for their relays, so that a partition does not multiply the sockets of this node. */
const relayAttemptsMax = 192;

/**
 * Opens a stream to a member by whichever route works. The direct route gets a head start of one probe timeout, unless it
 * fails sooner. Then the member is asked to dial back, and a little later a few other members are asked for a tunnel. The
 * first route on which the member responds wins. Only a hello is sent on the others, so no call is ever sent twice.
 */
export class Dialer {
  readonly #context: CallContext;
  readonly #routes: RouteTable;
  readonly #onOutcome: (outcome: Outcome, now: Instant) => void;
  readonly #searches = new Set<Search>();
  readonly #attempts = new Map<StreamId, Attempt>();
  readonly #byToken = new Map<number, Search>();
  readonly #deadlines = new Deadlines<Search>();
  #relayAttempts = 0;

  constructor(context: CallContext, routes: RouteTable, onOutcome: (outcome: Outcome, now: Instant) => void) {
    this.#context = context;
    this.#routes = routes;
    this.#onOutcome = onOutcome;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  get awaitsAcks(): boolean {
    return this.#byToken.size > 0;
  }

  /** Calls one function of `dial` once, in a later event, unless the search is cancelled. */
  start(dial: Dial, now: Instant): Search {
    const { member, purpose } = dial;
    const { membership } = this.#context;
    const isLocal = member.id === membership.self().id;
    const hasDetours = purpose !== 'direct' && !isLocal;
    const detour = purpose === 'call' || purpose === 'tunnel' ? this.#routes.detourTo(member.id) : undefined;
    const detoursAt = plusMs(now, membership.options.timeoutMs);
    const search: Search = {
      dial,
      hello: dial.hello ?? ownOpening(this.#context, 'hello', member.id),
      endAt: plusMs(now, membership.options.streamTimeoutMs),
      attempts: new Set(),
      askedRelays: new Set(),
      isConnected: false,
      reason: undefined,
      token: undefined,
      askAt: hasDetours ? detoursAt : undefined,
      asksLeft: asksMax,
      relayAt: hasDetours && purpose !== 'tunnel' ? plusMs(detoursAt, this.#stepMs) : undefined,
      hasAskedRelays: false,
    };
    this.#searches.add(search);
    this.#dialDirectly(search);
    if (detour === 'callback') search.askAt = now;
    else if (detour && purpose === 'call') this.#askRelay(search, detour.via);
    this.#proceed(search, now);
    return search;
  }

  cancel(search: Search): void {
    for (const attempt of search.attempts) this.#close(attempt);
    this.#withdrawToken(search);
    this.#searches.delete(search);
    this.#deadlines.delete(search);
  }

  connected(stream: StreamId): void {
    const attempt = this.#attempts.get(stream);
    if (attempt?.route === 'direct') attempt.search.isConnected = true;
  }

  /** Returns false if the stream belongs to no search. */
  received(stream: StreamId, bytes: Uint8Array, now: Instant): boolean {
    const attempt = this.#attempts.get(stream);
    if (!attempt) return false;
    const { search, route, relay } = attempt;
    if (this.#repeatsUndisguised(attempt, bytes)) return true;
    if (typeof route === 'object' && !attempt.hasSentHello) {
      this.#relayResponded(attempt, route.via, bytes, now);
      return true;
    }
    const { member, onFound } = search.dial;
    this.#remove(attempt);
    this.cancel(search);
    this.#routes.found(member, route);
    this.#onOutcome({ member, route, isPortOpen: route === 'direct' || search.isConnected }, now);
    onFound({ stream, route, relay, response: bytes }, now);
    return true;
  }

  closed(stream: StreamId, reason: string, now: Instant): void {
    const attempt = this.#attempts.get(stream);
    if (!attempt) return;
    const { search } = attempt;
    this.#close(attempt);
    // A process of an older release may have taken the place of the one that told its terms, and rejects a real opening.
    const mayBeRejected = attempt.isTold && attempt.relay === undefined && !refusals.has(reason);
    if (mayBeRejected) this.#context.peers.forget(nextOn(attempt));
    if (attempt.route === 'direct') {
      search.isConnected = false;
      search.reason = reason;
      if (search.dial.purpose === 'call' && this.#routes.isLost(search.dial.member.id)) return this.#fail(search, now);
      if (search.askAt !== undefined && search.asksLeft === asksMax) search.askAt = now;
      if (search.relayAt !== undefined) search.relayAt = earliest(search.relayAt, plusMs(now, this.#stepMs));
    } else if (!attempt.hasSentHello && search.askedRelays.size < relaysMax) this.#askNewRelays(search, 1);
    this.#proceed(search, now);
  }

  calledBack(stream: StreamId, { from, token, readsTerms }: Opening, now: Instant): void {
    const search = this.#byToken.get(token);
    if (search?.dial.member.id !== from.id) return this.#context.emit({ kind: 'close-stream', stream });
    this.#withdrawToken(search);
    this.#add({ stream, search, route: 'callback', hasSentHello: true, isTold: readsTerms });
    this.#sendHello(search, stream, readsTerms);
    this.#proceed(search, now);
  }

  heard({ from, messages }: Packet, now: Instant): void {
    for (const message of messages) {
      const search = message.kind === 'ack' ? this.#byToken.get(message.seq) : undefined;
      if (search?.dial.member.id !== from.id) continue;
      search.asksLeft = 0;
      search.askAt = plusMs(now, callbackTimeouts * this.#context.membership.options.timeoutMs);
    }
  }

  wake(now: Instant): void {
    for (const search of this.#deadlines.due(now)) if (this.#searches.has(search)) this.#proceed(search, now);
  }

  get #stepMs(): number {
    return this.#context.membership.options.timeoutMs / asksMax;
  }

  #dialDirectly(search: Search): void {
    const { id, address } = search.dial.member;
    const isTold = this.#context.peers.of(id) !== undefined;
    const to = id === this.#context.membership.self().id ? undefined : address;
    const stream = this.#context.open(to, encodeOpening(this.#context, search.hello, isTold));
    this.#add({ stream, search, route: 'direct', hasSentHello: true, isTold });
  }

  #sendHello(search: Search, stream: StreamId, isTold: boolean): void {
    this.#context.emit({ kind: 'send-stream', stream, bytes: encodeOpening(this.#context, search.hello, isTold) });
  }

  /** A release without the disguises takes a disguised opening for a ping. Its ack has its terms. */
  #repeatsUndisguised(attempt: Attempt, response: Uint8Array): boolean {
    const { peers } = this.#context;
    const { search, route, isTold, relay } = attempt;
    const packet = isTold || relay || route === 'callback' ? undefined : packetOf(this.#context, response, 'stream');
    if (!packet?.terms || packet.from.id !== nextOn(attempt)) return false;
    peers.learn(packet.from, packet.terms);
    if (!peers.of(packet.from.id)) return false;
    this.#close(attempt);
    if (typeof route === 'object') this.#askRelay(search, route.via);
    else this.#dialDirectly(search);
    return true;
  }

  #proceed(search: Search, now: Instant): void {
    if (search.endAt <= now) return this.#fail(search, now);
    if (search.askAt !== undefined && search.askAt <= now) this.#askForCallback(search, now);
    if (search.relayAt !== undefined && search.relayAt <= now) this.#askRelays(search, now);
    // Further relays are asked only while some attempt hangs. A crashed member refuses them all.
    const awaitsRelays = search.relayAt !== undefined && !search.hasAskedRelays;
    if (search.attempts.size === 0 && search.askAt === undefined && !awaitsRelays) return this.#fail(search, now);
    this.#deadlines.set(search, earliest(search.askAt, search.relayAt, search.endAt)!);
  }

  #askForCallback(search: Search, now: Instant): void {
    if (search.asksLeft === 0) return this.#withdrawToken(search);
    const { id, address } = search.dial.member;
    search.token ??= this.#context.random.uint32();
    this.#byToken.set(search.token, search);
    search.asksLeft -= 1;
    search.askAt = plusMs(now, this.#stepMs);
    const bytes = encodeCallbackRequest(this.#context, id, search.token);
    this.#context.emit({ kind: 'send-datagram', to: address, bytes });
  }

  #withdrawToken(search: Search): void {
    if (search.token !== undefined) this.#byToken.delete(search.token);
    search.token = undefined;
    search.askAt = undefined;
  }

  #askRelays(search: Search, now: Instant): void {
    if (this.#relayAttempts >= relayAttemptsMax) {
      search.relayAt = plusMs(now, this.#stepMs);
      return;
    }
    this.#askNewRelays(search, relaysPerRound);
    search.hasAskedRelays = true;
    const nextAt = plusMs(now, 2 * this.#context.membership.options.timeoutMs);
    search.relayAt = search.askedRelays.size < relaysMax ? nextAt : undefined;
  }

  #askNewRelays(search: Search, count: number): void {
    const isNew = (name: NodeId): boolean => name !== search.dial.member.id && !search.askedRelays.has(name);
    for (const relay of this.#routes.pickRelays(count, isNew)) this.#askRelay(search, relay);
  }

  #askRelay(search: Search, via: NodeId): void {
    const relay = this.#context.membership.member(via);
    if (!relay) return;
    search.askedRelays.add(via);
    const isTold = this.#context.peers.of(via) !== undefined;
    const opening = encodeOpening(this.#context, ownOpening(this.#context, 'tunnel', via), isTold);
    const stream = this.#context.open(relay.address, opening);
    this.#add({ stream, search, route: { via }, hasSentHello: false, isTold });
  }

  #relayResponded(attempt: Attempt, via: NodeId, bytes: Uint8Array, now: Instant): void {
    const { search, stream } = attempt;
    const message = decodeCallFrame(bytes)?.message;
    if (message?.kind === 'welcome' && message.name === via) {
      attempt.hasSentHello = true;
      attempt.relay = { name: via, streamBytesMax: message.terms?.streamBytesMax };
      return this.#sendHello(search, stream, message.terms !== undefined);
    }
    this.#close(attempt);
    if (readOtherResponse(this.#context, bytes) === 'ack') {
      this.#routes.doesNotRelay(via);
      this.#askNewRelays(search, 1);
    }
    this.#proceed(search, now);
  }

  #fail(search: Search, now: Instant): void {
    const { member, purpose, onFailed } = search.dial;
    this.cancel(search);
    if (purpose === 'call' || purpose === 'check') {
      this.#routes.lost(member);
      this.#onOutcome({ member, route: undefined, isPortOpen: search.isConnected }, now);
    }
    onFailed(search.reason ?? `no response within ${this.#context.membership.options.streamTimeoutMs} ms`, now);
  }

  #add(attempt: Attempt): void {
    this.#attempts.set(attempt.stream, attempt);
    attempt.search.attempts.add(attempt);
    if (typeof attempt.route === 'object') this.#relayAttempts += 1;
  }

  #remove(attempt: Attempt): void {
    this.#attempts.delete(attempt.stream);
    attempt.search.attempts.delete(attempt);
    if (typeof attempt.route === 'object') this.#relayAttempts -= 1;
  }

  #close(attempt: Attempt): void {
    this.#remove(attempt);
    this.#context.emit({ kind: 'close-stream', stream: attempt.stream });
  }
}

/** The member that this node is connected to in an attempt. */
function nextOn({ route, search }: Attempt): NodeId {
  return typeof route === 'object' ? route.via : search.dial.member.id;
}
