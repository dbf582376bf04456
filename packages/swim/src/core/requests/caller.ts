import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import { isReachable } from '../membership/claims.js';
import { Deadlines } from '../deadlines.js';
import type { Address, Member } from '../membership/member.js';
import type { Rejection, StreamId } from '../messages.js';
import { hasCommonVersion, ownTerms } from '../transport/terms.js';
import type { Terms } from '../transport/wire.js';
import type { CallContext } from './call-context.js';
import {
  departure,
  invalidCall,
  noCommonVersion,
  noRoute,
  reported,
  takesNoRequests,
  tooLargeFor,
  tooLate,
  unavailable,
} from './call-errors.js';
import { Connection } from './connection.js';
import type { Dial, Dialer, Found, Search } from './dialer.js';
import type { Hop, Reply } from './frames.js';
import { readOtherResponse } from './hello.js';
import { Line } from './line.js';
import type { CallError, CallId, StartCall } from './messages.js';
import type { RouteTable } from './route-table.js';
import type { Obstacle, SizeChecks } from './size-checks.js';

interface Call extends Pick<StartCall, 'to' | 'topic' | 'timeoutMs'> {
  readonly id: CallId;
  readonly peer: Peer;
  readonly deadline: Instant;
  readonly checkedBytes: number;
  /** Whether it waits for `SizeChecks`. */
  isOnTrial: boolean;
  /** Undefined once it is sent. */
  bytes: Uint8Array | undefined;
  /** Defined once it is sent. */
  line: Line<Call> | undefined;
  idOnLine: number;
}

/** One process of a member. */
interface Peer {
  readonly name: NodeId;
  readonly generation: number;
  address: Address;
  readonly waiting: Set<Call>;
  waitingBytes: number;
  /** Carries new calls. Undefined until the member has sent its welcome. */
  line: Line<Call> | undefined;
  /** The line before `line`, until the calls that were sent on it have ended. */
  retired: Line<Call> | undefined;
  /** For the first line, or for a better one. */
  search: Search | undefined;
  /** The earliest time of a search for a better line. */
  searchAt: Instant;
  /** False while all its calls were rare ones. */
  isKept: boolean;
}

/** A response to a hello that is no welcome of the expected process. */
interface Refusal {
  readonly error: CallError;
  /** Whether messages may still get through on streams of their own. */
  readonly takesMessages: boolean;
}

/**
 * The calls of this node. A call is sent once or never, and only to the process that was the member when it began. A line that
 * is silent or relayed gets replaced when a better one is found, but a call that was sent on it stays there.
 */
export class Caller {
  readonly #context: CallContext;
  readonly #dialer: Dialer;
  readonly #routes: RouteTable;
  readonly #sizes: SizeChecks;
  readonly #calls = new Map<CallId, Call>();
  readonly #peers = new Map<NodeId, Peer>();
  readonly #byStream = new Map<StreamId, { readonly peer: Peer; readonly line: Line<Call> }>();
  /** Peers that wait until `connectionsMax` allows their connection. */
  readonly #unconnected = new Set<Peer>();
  /** The generations of members that run the membership core alone. */
  readonly #bareCores = new Map<NodeId, number>();
  readonly #callDeadlines = new Deadlines<Call>();
  /** The deadlines of the lines. */
  readonly #lineDeadlines = new Deadlines<StreamId>();
  /** The end of a peer's idle time, or its next search. */
  readonly #peerDeadlines = new Deadlines<Peer>();
  readonly #rareMessages = new Set<Call>();
  #waitingBytes = 0;

  constructor(context: CallContext, dialer: Dialer, routes: RouteTable, sizes: SizeChecks) {
    this.#context = context;
    this.#dialer = dialer;
    this.#routes = routes;
    this.#sizes = sizes;
  }

  get nextDeadline(): Instant | undefined {
    return earliest(this.#callDeadlines.next, this.#lineDeadlines.next, this.#peerDeadlines.next);
  }

  get hasRareMessages(): boolean {
    return this.#rareMessages.size > 0;
  }

  isConnected(name: NodeId): boolean {
    return this.#peers.has(name);
  }

  start(start: StartCall, now: Instant): void {
    const { call: id, to, topic, bytes, timeoutMs, checkedBytes = bytes.length } = start;
    const member = this.#context.membership.member(to);
    if (member) this.#noticeRestart(member, now);
    const error = invalidCall(this.#context.membership, start) ?? this.#overload(start);
    if (error || !member)
      return this.#context.emit({ kind: 'call-failed', call: id, error: error!, mayHaveRun: false });
    if (this.#bareCores.get(to) === member.generation) return this.#turnAway(id, topic, bytes, takesNoRequests(to));
    const peer = this.#peers.get(to) ?? this.#addPeer(member, now);
    const deadline = plusMs(now, timeoutMs);
    const call: Call = {
      id,
      to,
      topic,
      timeoutMs,
      peer,
      bytes,
      checkedBytes,
      isOnTrial: false,
      line: undefined,
      idOnLine: 0,
      deadline,
    };
    this.#calls.set(id, call);
    this.#callDeadlines.set(call, call.deadline);
    peer.isKept ||= start.isRare !== true;
    if (start.isRare && topic === undefined) this.#rareMessages.add(call);
    peer.waiting.add(call);
    this.#countWaiting(peer, bytes.length);
    this.#proceed(peer, now);
  }

  cancel(id: CallId, now: Instant): void {
    const call = this.#calls.get(id);
    if (call) this.#withdraw(call, now);
  }

  /** Returns false if the stream is no line of this node. */
  received(stream: StreamId, bytes: Uint8Array, now: Instant): boolean {
    const owner = this.#byStream.get(stream);
    if (!owner) return false;
    const { peer, line } = owner;
    const message = line.connection.read(bytes);
    line.responded();
    if (typeof message === 'string') this.#lose(peer, line, rejected(line.connection, peer, message));
    else if (message.kind === 'answer' || message.kind === 'failure') this.#replied(line, message);
    else if (message.kind !== 'credit' && message.kind !== 'unknown')
      this.#lose(peer, line, rejected(line.connection, peer, 'misplaced'));
    this.#proceed(peer, now);
    return true;
  }

  closed(stream: StreamId, reason: string, now: Instant): void {
    const owner = this.#byStream.get(stream);
    if (!owner) return;
    const { peer, line } = owner;
    if (line === peer.line && line.route === 'direct')
      this.#routes.lost({ id: peer.name, generation: peer.generation });
    this.#lose(peer, line, unavailable(`the connection to ${peer.name} broke: ${reason}`));
    this.#proceed(peer, now);
  }

  memberChanged(member: Member, now: Instant): void {
    if (!isReachable(member)) this.#bareCores.delete(member.id);
    const peer = this.#peers.get(member.id);
    if (!peer) return;
    const error = departure(member, peer.generation);
    if (!error) return this.#noticeMove(peer, member, now);
    if (member.state !== 'left' || member.generation !== peer.generation || sentCount(peer) === 0)
      return this.#drop(peer, error);
    // A member answers before it leaves, but the news may overtake the answers. It closes the connection after them.
    this.#failAll(peer.waiting, error);
    peer.line?.expectResponse(now);
    peer.retired?.expectResponse(now);
    this.#proceed(peer, now);
  }

  /** This node has a new address. */
  moved(now: Instant): void {
    for (const peer of this.#peers.values())
      if (peer.name !== this.#context.membership.self().id) this.#distrust(peer, now);
  }

  stop(error: CallError): void {
    for (const peer of this.#peers.values()) this.#drop(peer, error);
  }

  wake(now: Instant): void {
    for (const call of this.#callDeadlines.due(now)) this.#expire(call, now);
    for (const stream of this.#lineDeadlines.due(now)) {
      const owner = this.#byStream.get(stream);
      if (!owner) continue;
      const { peer, line } = owner;
      if (!line.wake(now)) this.#lose(peer, line, unavailable(`${peer.name} does not respond on its connection`));
      this.#proceed(peer, now);
    }
    for (const peer of this.#peerDeadlines.due(now)) {
      if (isIdle(peer) && !peer.line?.owesResponse) this.#drop(peer, unavailable('the connection was idle'));
      else this.#proceed(peer, now);
    }
  }

  /** Connects the peers that wait for it, in place of idle ones if necessary. Must be called after every event. */
  connect(now: Instant): void {
    for (const peer of this.#unconnected) {
      const connected = this.#peers.size - this.#unconnected.size;
      if (connected >= this.#context.limits.connectionsMax && !this.#dropAnIdlePeer()) return;
      this.#unconnected.delete(peer);
      this.#search(peer, 'call', now);
    }
  }

  #overload({ to, bytes }: StartCall): CallError | undefined {
    const { limits } = this.#context;
    const peer = this.#peers.get(to);
    const isPeerFull =
      peer &&
      (peer.waiting.size + sentCount(peer) >= limits.callsPerMemberMax ||
        peer.waitingBytes + bytes.length > limits.bytesPerMemberMax);
    if (isPeerFull) return { code: 'overloaded', message: `too many requests and messages wait for ${to} already` };
    if (this.#calls.size >= limits.callsMax || this.#waitingBytes + bytes.length > limits.bytesMax)
      return { code: 'overloaded', message: 'too many requests and messages of this node wait already' };
    return undefined;
  }

  /** This node raises its own generation without reporting a restart. */
  #noticeRestart(member: Member, now: Instant): void {
    if ((this.#peers.get(member.id)?.generation ?? member.generation) < member.generation)
      this.memberChanged(member, now);
  }

  #noticeMove(peer: Peer, { address }: Member, now: Instant): void {
    if (address === peer.address) return;
    peer.address = address;
    this.#distrust(peer, now);
  }

  /** A search that began before a move would wait for the old address, so it begins again. */
  #distrust(peer: Peer, now: Instant): void {
    if (peer.search) this.#dialer.cancel(peer.search);
    peer.search = undefined;
    peer.searchAt = now;
    if (!peer.line) return void this.#unconnected.add(peer);
    peer.line.distrust();
    this.#proceed(peer, now);
  }

  #addPeer({ id: name, generation, address }: Member, now: Instant): Peer {
    const peer: Peer = {
      name,
      address,
      generation,
      waiting: new Set(),
      waitingBytes: 0,
      line: undefined,
      retired: undefined,
      search: undefined,
      searchAt: now,
      isKept: false,
    };
    this.#peers.set(name, peer);
    this.#unconnected.add(peer);
    return peer;
  }

  #dropAnIdlePeer(): boolean {
    for (const { peer } of this.#byStream.values()) {
      if (!isIdle(peer)) continue;
      this.#drop(peer, unavailable('the connection was idle'));
      return true;
    }
    return false;
  }

  #search(peer: Peer, purpose: Dial['purpose'], now: Instant): void {
    const member = this.#context.membership.member(peer.name);
    // A member that has just been forgotten is reported by the next event.
    if (!member) return this.#drop(peer, unavailable(`${peer.name} is not a member`));
    peer.search = this.#dialer.start(
      {
        member,
        purpose,
        onFound: (found, at) => this.#found(peer, member, found, at),
        onFailed: (reason, at) => {
          this.#endSearch(peer, at);
          if (peer.line) this.#proceed(peer, at);
          else this.#drop(peer, noRoute(peer.name, reason));
        },
      },
      now,
    );
  }

  #endSearch(peer: Peer, now: Instant): void {
    peer.search = undefined;
    peer.searchAt = plusMs(now, this.#context.membership.options.periodMs);
  }

  #found(peer: Peer, member: Member, { stream, route, relay, response }: Found, now: Instant): void {
    this.#endSearch(peer, now);
    const connection = new Connection(this.#context, stream, member.address);
    const refusal = this.#readWelcome(response, connection, peer, member, relay);
    if (refusal && !peer.line) this.#refused(peer, refusal);
    const isBetter = !peer.line || peer.line.isSilent || (route === 'direct' && peer.line.route !== 'direct');
    if (refusal || !isBetter) connection.close();
    else {
      const line = new Line<Call>(this.#context, connection, route);
      peer.retired = peer.line;
      peer.line = line;
      this.#byStream.set(stream, { peer, line });
    }
    this.#proceed(peer, now);
  }

  /** Exchanges terms with the expected process. Returns the refusal that any other response is. */
  #readWelcome(
    response: Uint8Array,
    connection: Connection,
    peer: Peer,
    member: Member,
    relay: Hop | undefined,
  ): Refusal | undefined {
    const { name, generation } = peer;
    const message = connection.read(response);
    if (typeof message === 'string') {
      const reason = message === 'malformed' ? readOtherResponse(this.#context, response) : message;
      if (reason !== 'ack')
        return { error: unavailable(`${name} refused the connection: ${reason}`), takesMessages: false };
      this.#bareCores.set(name, generation);
      return { error: takesNoRequests(name), takesMessages: true };
    }
    if (message.kind === 'failure')
      return {
        error: { code: 'overloaded', message: `${name} has too many connections already` },
        takesMessages: true,
      };
    if (message.kind !== 'welcome') return { error: rejected(connection, peer, 'misplaced'), takesMessages: false };
    if (!this.#context.fits(message.clusterId))
      return { error: rejected(connection, peer, 'other-cluster-id'), takesMessages: false };
    if (message.name === name && message.generation === generation)
      return this.#agree(connection, member, message.terms, relay);
    if (message.name === name && message.generation > generation) this.#context.emit({ kind: 'restart-seen', name });
    return { error: unavailable(`another process has taken the place of ${name}`), takesMessages: true };
  }

  #agree(
    connection: Connection,
    member: Member,
    terms: Terms | undefined,
    relay: Hop | undefined,
  ): Refusal | undefined {
    if (terms && !hasCommonVersion(terms)) {
      const { versions } = terms;
      this.#context.emit({ kind: 'stranger-seen', member, versions });
      return { error: noCommonVersion({ ...member, versions }), takesMessages: false };
    }
    this.#context.peers.learn(member, terms);
    connection.agree(member.id, terms, relay);
    if (terms) connection.send({ kind: 'terms', terms: ownTerms(this.#context.membership.options), relay });
    return undefined;
  }

  #refused(peer: Peer, { error, takesMessages }: Refusal): void {
    for (const call of takesMessages ? peer.waiting : []) {
      this.#turnAway(call.id, call.topic, call.bytes!, error);
      this.#remove(call);
    }
    this.#drop(peer, error);
  }

  #replied(line: Line<Call>, reply: Reply): void {
    const call = line.sent.get(reply.id);
    // The reply may have crossed a cancel.
    if (!call) return;
    this.#remove(call);
    if (reply.kind === 'answer')
      return this.#context.emit({ kind: 'call-answered', call: call.id, bytes: reply.bytes });
    const { failure, text, errorParts } = reply;
    const mayHaveRun = failure !== 'no-handler' && failure !== 'busy';
    const error = reported(failure, text, call);
    this.#context.emit({ kind: 'call-failed', call: call.id, error, mayHaveRun, ...(errorParts && { errorParts }) });
  }

  /** Sends what the line has room for, closes what is not needed any more, and sets the deadlines. */
  #proceed(peer: Peer, now: Instant): void {
    if (this.#peers.get(peer.name) !== peer) return;
    const { line } = peer;
    // The first search outlasts its calls. Otherwise calls with short timeouts would never find a detour, nor its absence.
    const isNeeded = !isIdle(peer) || (line ? peer.isKept : peer.search !== undefined);
    if (!isNeeded) return this.#drop(peer, unavailable('no call needs the connection'));
    if (!line) return;
    if (peer.retired?.sent.size === 0) this.#closeRetired(peer, peer.retired);
    if (!line.isSilent) this.#send(peer, line, now);
    if (isIdle(peer) && !peer.isKept) return this.#drop(peer, unavailable('no call needs the connection'));
    this.#listen(line, now);
    if (peer.retired) this.#listen(peer.retired, now);
    if (isIdle(peer)) this.#peerDeadlines.set(peer, plusMs(now, this.#context.limits.idleMs));
    else if (!peer.search && !peer.retired) this.#improve(peer, line, now);
  }

  #send(peer: Peer, line: Line<Call>, now: Instant): void {
    for (const call of peer.waiting) {
      if (!line.connection.hasRoom || line.sent.size >= this.#context.limits.callsPerConnectionMax) break;
      const { topic, deadline } = call;
      // Its wake is due, and reports the timeout.
      if (deadline <= now) continue;
      if (call.checkedBytes > line.connection.safeBytes && !this.#fits(call, line, now)) continue;
      const bytes = call.bytes!;
      const timeoutMs = Math.ceil(msBetween(now, deadline));
      const id = line.add(call, call.id);
      line.connection.send(
        topic === undefined ? { kind: 'message', id, bytes } : { kind: 'request', id, timeoutMs, topic, bytes },
      );
      call.bytes = undefined;
      call.line = line;
      call.idOnLine = id;
      peer.waiting.delete(call);
      this.#countWaiting(peer, -bytes.length);
    }
  }

  /** Unless the call fits, it fails or waits for a trial. */
  #fits(call: Call, { connection }: Line<Call>, now: Instant): boolean {
    if (call.isOnTrial) return false;
    const onTried = (obstacle: Obstacle | undefined, at: Instant): void => {
      call.isOnTrial = false;
      if (obstacle && call.peer.waiting.has(call)) this.#obstruct(call, obstacle);
      this.#proceed(call.peer, at);
    };
    const outcome = this.#sizes.check(connection, call.checkedBytes, onTried, now);
    call.isOnTrial = outcome === 'on-trial';
    if (typeof outcome === 'object') this.#obstruct(call, outcome);
    return outcome === 'fits';
  }

  #obstruct(call: Call, obstacle: Obstacle): void {
    const what = call.topic === undefined ? 'a message' : 'a request';
    this.#fail(call, 'code' in obstacle ? obstacle : tooLargeFor(what, obstacle));
    this.#remove(call);
  }

  #listen(line: Line<Call>, now: Instant): void {
    line.listen(now);
    const at = line.nextDeadline;
    if (at !== undefined) this.#lineDeadlines.set(line.connection.stream, at);
  }

  /** Searches for another route if calls wait behind a silent line, and for the direct one if the line is relayed. */
  #improve(peer: Peer, line: Line<Call>, now: Instant): void {
    const isStuck = line.isSilent && peer.waiting.size > 0;
    if (!isStuck && typeof line.route !== 'object') return;
    const at = isStuck ? peer.searchAt : plusMs(peer.searchAt, this.#context.membership.options.reconnectMs);
    if (at <= now) this.#search(peer, isStuck ? 'call' : 'direct', now);
    else this.#peerDeadlines.set(peer, at);
  }

  #expire(call: Call, now: Instant): void {
    if (!this.#calls.has(call.id)) return;
    const error = tooLate(call.to, call.timeoutMs);
    // `send` has one code for all messages that were not acknowledged.
    this.#fail(call, call.topic === undefined ? unavailable(error.message) : error);
    this.#withdraw(call, now);
  }

  #withdraw(call: Call, now: Instant): void {
    const { peer, idOnLine, line } = call;
    this.#remove(call);
    line?.connection.send({ kind: 'cancel', id: idOnLine });
    // The response shows that the handler was slow, and that the connection is not broken in silence.
    line?.expectResponse(now);
    this.#proceed(peer, now);
  }

  #turnAway(call: CallId, topic: string | undefined, bytes: Uint8Array, error: CallError): void {
    if (topic === undefined) this.#context.emit({ kind: 'message-returned', call, bytes });
    else this.#context.emit({ kind: 'call-failed', call, error, mayHaveRun: false });
  }

  /** A line cannot be used any more. */
  #lose(peer: Peer, line: Line<Call>, error: CallError): void {
    if (line === peer.line) return this.#drop(peer, error);
    this.#failAll(line.sent.values(), error);
    this.#closeRetired(peer, line);
  }

  #drop(peer: Peer, error: CallError): void {
    if (this.#peers.get(peer.name) !== peer) return;
    const lines = [peer.retired, peer.line].filter((line) => line !== undefined);
    for (const { sent } of lines) this.#failAll(sent.values(), error);
    this.#failAll(peer.waiting, error);
    this.#peers.delete(peer.name);
    this.#unconnected.delete(peer);
    this.#peerDeadlines.delete(peer);
    if (peer.search) this.#dialer.cancel(peer.search);
    for (const line of lines) this.#close(line);
  }

  #closeRetired(peer: Peer, line: Line<Call>): void {
    peer.retired = undefined;
    this.#close(line);
  }

  #close({ connection }: Line<Call>): void {
    this.#byStream.delete(connection.stream);
    this.#lineDeadlines.delete(connection.stream);
    connection.close();
  }

  #failAll(calls: Iterable<Call>, error: CallError): void {
    for (const call of calls) {
      this.#fail(call, error);
      this.#remove(call);
    }
  }

  #fail({ id, line }: Call, error: CallError): void {
    this.#context.emit({ kind: 'call-failed', call: id, error, mayHaveRun: line !== undefined });
  }

  #remove(call: Call): void {
    this.#calls.delete(call.id);
    this.#callDeadlines.delete(call);
    this.#rareMessages.delete(call);
    if (call.line) call.line.sent.delete(call.idOnLine);
    else call.peer.waiting.delete(call);
    this.#countWaiting(call.peer, -(call.bytes?.length ?? 0));
    // A trial may outlast the call, and must not keep its payload.
    call.bytes = undefined;
  }

  #countWaiting(peer: Peer, bytes: number): void {
    peer.waitingBytes += bytes;
    this.#waitingBytes += bytes;
  }
}

/** Reports a frame that no correct member sends, and returns the error for the calls on its connection. */
function rejected(connection: Connection, { name }: Peer, reason: Rejection): CallError {
  connection.reject(reason);
  return unavailable(`the response of ${name} was rejected: ${reason}`);
}

function sentCount({ line, retired }: Peer): number {
  return (line?.sent.size ?? 0) + (retired?.sent.size ?? 0);
}

function isIdle(peer: Peer): boolean {
  return peer.waiting.size + sentCount(peer) === 0;
}
