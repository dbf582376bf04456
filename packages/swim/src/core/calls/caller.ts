import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { batchTopic } from '../broadcasts/batch.js';
import { isReachable } from '../claims.js';
import { Deadlines } from '../deadlines.js';
import type { Member } from '../member.js';
import type { Rejection, StreamId } from '../messages.js';
import { tooLarge } from '../metadata.js';
import type { CallContext } from './call-context.js';
import { departure, reported, takesNoRequests, tooLate, unavailable } from './call-errors.js';
import { Connection } from './connection.js';
import { errorPartsId, type CallMessage, type Reply } from './frames.js';
import { encodeHello, readOtherResponse } from './hello.js';
import type { CallError, CallId, StartCall } from './messages.js';

/** Streams of the membership protocol count from 1, and never get this far. */
export const firstCallStream: StreamId = 2 ** 48;

interface Call extends Pick<StartCall, 'to' | 'topic' | 'timeoutMs'> {
  readonly id: CallId;
  readonly peer: Peer;
  readonly deadline: Instant;
  /** Undefined once it is sent. */
  bytes: Uint8Array | undefined;
}

/** One process of a member. It has one connection at most, and its calls end with that connection. */
interface Peer {
  readonly name: NodeId;
  readonly generation: number;
  readonly waiting: Set<Call>;
  readonly sent: Set<Call>;
  waitingBytes: number;
  connection: Connection | undefined;
  isWelcomed: boolean;
  /** A hello or a cancel was sent, and nothing has arrived since. */
  owesResponse: boolean;
  /** What the latest reply carried, if it had `errorPartsId`. */
  errorParts?: Uint8Array | undefined;
}

/** The calls of this node. A call is sent once or never, and only to the process that was the member when it began. */
export class Caller {
  readonly #context: CallContext;
  readonly #calls = new Map<CallId, Call>();
  readonly #peers = new Map<NodeId, Peer>();
  readonly #connected = new Map<StreamId, Peer>();
  /** Peers that wait until `connectionsMax` allows their connection. */
  readonly #unconnected = new Set<Peer>();
  /** The generations of members that run an earlier release. */
  readonly #earlier = new Map<NodeId, number>();
  /** The deadline of a peer is for the response that it owes, or else for being idle. */
  readonly #deadlines = new Deadlines<Call | Peer>();
  #waitingBytes = 0;
  #nextStream = firstCallStream;

  constructor(context: CallContext) {
    this.#context = context;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  isConnected(name: NodeId): boolean {
    return this.#peers.has(name);
  }

  start(start: StartCall, now: Instant): void {
    const { call: id, to, topic, bytes, timeoutMs } = start;
    const member = this.#context.membership.member(to);
    if (member) this.#noticeRestart(member, now);
    const error = this.#refusal(start, member);
    if (error || !member)
      return this.#context.emit({ kind: 'call-failed', call: id, error: error!, mayHaveRun: false });
    if (this.#earlier.get(to) === member.generation) return this.#turnAway(id, topic, bytes, takesNoRequests(to));
    const peer = this.#peers.get(to) ?? this.#addPeer(member);
    const call: Call = { id, to, topic, timeoutMs, peer, bytes, deadline: plusMs(now, timeoutMs) };
    this.#calls.set(id, call);
    this.#deadlines.set(call, call.deadline);
    peer.waiting.add(call);
    this.#countWaiting(peer, bytes.length);
    this.#proceed(peer, now);
  }

  cancel(id: CallId, now: Instant): void {
    const call = this.#calls.get(id);
    if (call) this.#withdraw(call, now);
  }

  received(stream: StreamId, bytes: Uint8Array, now: Instant): void {
    const peer = this.#connected.get(stream);
    if (!peer?.connection) return;
    const message = peer.connection.read(bytes);
    if (peer.owesResponse) this.#deadlines.delete(peer);
    peer.owesResponse = false;
    if (!peer.isWelcomed) this.#greeted(peer, message, bytes);
    else if (typeof message === 'string') this.#reject(peer, message);
    else if (message.kind === 'answer' || message.kind === 'failure') this.#replied(peer, message);
    else if (message.kind !== 'credit') this.#reject(peer, 'misplaced');
    if (this.#connected.has(stream)) this.#proceed(peer, now);
  }

  closed(stream: StreamId, reason: string): void {
    const peer = this.#connected.get(stream);
    if (!peer) return;
    const what = peer.isWelcomed ? `the connection to ${peer.name} broke` : `${peer.name} cannot be reached`;
    this.#drop(peer, unavailable(`${what}: ${reason}`));
  }

  memberChanged(member: Member, now: Instant): void {
    if (!isReachable(member)) this.#earlier.delete(member.id);
    const peer = this.#peers.get(member.id);
    const error = peer && departure(member, peer.generation);
    if (!error) return;
    if (member.state !== 'left' || member.generation !== peer.generation || peer.sent.size === 0)
      return this.#drop(peer, error);
    // A member answers before it leaves, but the news may overtake the answers. It closes the connection after them.
    for (const call of peer.waiting) {
      this.#fail(call, error);
      this.#remove(call);
    }
    this.#expectResponse(peer, now);
  }

  stop(error: CallError): void {
    for (const peer of this.#peers.values()) this.#drop(peer, error);
  }

  wake(now: Instant): void {
    for (const due of this.#deadlines.due(now)) {
      if ('peer' in due) this.#expire(due, now);
      else if (due.owesResponse) this.#drop(due, unavailable(`${due.name} does not respond on its connection`));
      else if (isIdle(due)) this.#drop(due, unavailable('the connection was idle'));
    }
  }

  /** Connects the peers that wait for it, in place of idle ones if necessary. Must be called after every event. */
  connect(now: Instant): void {
    const { membership, limits } = this.#context;
    for (const peer of this.#unconnected) {
      if (this.#connected.size >= limits.connectionsMax && !this.#dropAnIdlePeer()) return;
      this.#unconnected.delete(peer);
      const self = membership.self();
      // A member that has just been forgotten is reported by the next event.
      const address = membership.member(peer.name)?.address;
      if (address === undefined) {
        this.#drop(peer, unavailable(`${peer.name} is not a member`));
        continue;
      }
      const stream = this.#nextStream++;
      peer.connection = new Connection(this.#context, stream, address);
      this.#connected.set(stream, peer);
      const to = peer.name === self.id ? undefined : address;
      this.#context.emit({ kind: 'open-stream', stream, to, bytes: encodeHello(this.#context, peer.name) });
      this.#expectResponse(peer, now);
    }
  }

  #refusal({ to, topic, bytes }: StartCall, member: Member | undefined): CallError | undefined {
    const { membership, limits } = this.#context;
    const { messageBytesMax } = membership.options;
    const isLocal = topic !== undefined && to === membership.self().id;
    if (!isLocal && membership.phase !== 'joined') return { code: 'not_ready', message: 'join before sending' };
    if (!member) return unavailable(`${to} is not a member`);
    if (!isLocal && !isReachable(member)) return unavailable(`${to} is not alive`);
    if (bytes.length > messageBytesMax && topic !== batchTopic) {
      const what = topic === undefined ? 'a message' : 'a request';
      return { code: 'payload_too_large', message: tooLarge(what, bytes.length, messageBytesMax) };
    }
    const peer = this.#peers.get(to);
    const isPeerFull =
      peer &&
      (peer.waiting.size + peer.sent.size >= limits.callsPerMemberMax ||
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

  #addPeer({ id: name, generation }: Member): Peer {
    const peer: Peer = {
      name,
      generation,
      waiting: new Set(),
      sent: new Set(),
      waitingBytes: 0,
      connection: undefined,
      isWelcomed: false,
      owesResponse: false,
    };
    this.#peers.set(name, peer);
    this.#unconnected.add(peer);
    return peer;
  }

  #dropAnIdlePeer(): boolean {
    for (const peer of this.#connected.values()) {
      if (!isIdle(peer)) continue;
      this.#drop(peer, unavailable('the connection was idle'));
      return true;
    }
    return false;
  }

  /** Handles the response to the hello. */
  #greeted(peer: Peer, message: CallMessage | Rejection, bytes: Uint8Array): void {
    const { name, generation } = peer;
    if (typeof message === 'string') {
      const response = message === 'malformed' ? readOtherResponse(this.#context, bytes) : message;
      if (response !== 'ack') return this.#drop(peer, unavailable(`${name} refused the connection: ${response}`));
      this.#earlier.set(name, generation);
      return this.#turnAwayAll(peer, takesNoRequests(name));
    }
    if (message.kind === 'failure')
      return this.#turnAwayAll(peer, { code: 'overloaded', message: `${name} has too many connections already` });
    if (message.kind !== 'welcome') return this.#reject(peer, 'misplaced');
    if (!this.#context.fits(message.clusterId)) return this.#reject(peer, 'other-cluster-id');
    if (message.name !== name || message.generation !== generation)
      return this.#turnAwayAll(peer, unavailable(`another process has taken the place of ${name}`));
    peer.isWelcomed = true;
  }

  #replied(peer: Peer, reply: Reply): void {
    const { errorParts } = peer;
    peer.errorParts = reply.kind === 'answer' && reply.id === errorPartsId ? reply.bytes : undefined;
    const call = this.#calls.get(reply.id);
    // The reply may have crossed a cancel.
    if (!call || !peer.sent.has(call)) return;
    this.#remove(call);
    if (reply.kind === 'answer')
      return this.#context.emit({ kind: 'call-answered', call: call.id, bytes: reply.bytes });
    const { failure, text } = reply;
    const mayHaveRun = failure !== 'no-handler' && failure !== 'busy';
    const error = reported(failure, text, call);
    this.#context.emit({ kind: 'call-failed', call: call.id, error, mayHaveRun, ...(errorParts && { errorParts }) });
  }

  /** Sends what the connection has room for, and starts the idle time after the last call. */
  #proceed(peer: Peer, now: Instant): void {
    const { connection } = peer;
    const { callsPerConnectionMax, idleMs } = this.#context.limits;
    if (!connection && isIdle(peer)) return this.#drop(peer, unavailable('no call needs the connection'));
    if (!connection || !peer.isWelcomed) return;
    for (const call of peer.waiting) {
      if (!connection.hasRoom || peer.sent.size >= callsPerConnectionMax) break;
      const { id, topic, deadline } = call;
      // Its wake is due, and reports the timeout.
      if (deadline <= now) continue;
      const bytes = call.bytes!;
      const timeoutMs = Math.ceil(msBetween(now, deadline));
      connection.send(
        topic === undefined ? { kind: 'message', id, bytes } : { kind: 'request', id, timeoutMs, topic, bytes },
      );
      call.bytes = undefined;
      peer.waiting.delete(call);
      peer.sent.add(call);
      this.#countWaiting(peer, -bytes.length);
    }
    if (isIdle(peer) && !peer.owesResponse) this.#deadlines.set(peer, plusMs(now, idleMs));
  }

  #expire(call: Call, now: Instant): void {
    if (!this.#calls.has(call.id)) return;
    const error = tooLate(call.to, call.timeoutMs);
    // `send` has one code for all messages that were not acknowledged.
    this.#fail(call, call.topic === undefined ? unavailable(error.message) : error);
    this.#withdraw(call, now);
  }

  #withdraw(call: Call, now: Instant): void {
    const { peer, id, bytes } = call;
    this.#remove(call);
    if (!bytes) {
      peer.connection?.send({ kind: 'cancel', id });
      // The response shows that the handler was slow, and that the connection is not broken in silence.
      this.#expectResponse(peer, now);
    }
    this.#proceed(peer, now);
  }

  #expectResponse(peer: Peer, now: Instant): void {
    if (peer.owesResponse) return;
    peer.owesResponse = true;
    // Closing a connection in use fails its other calls too, so a member that only pauses gets more time.
    const patience = peer.isWelcomed ? 2 : 1;
    this.#deadlines.set(peer, plusMs(now, patience * this.#context.membership.options.streamTimeoutMs));
  }

  #reject(peer: Peer, reason: Rejection): void {
    peer.connection?.reject(reason);
    this.#drop(peer, unavailable(`the response of ${peer.name} was rejected: ${reason}`));
  }

  /** Fails the requests to a peer that cannot keep a connection. Its messages have another way. */
  #turnAwayAll(peer: Peer, error: CallError): void {
    for (const call of peer.waiting) {
      this.#turnAway(call.id, call.topic, call.bytes!, error);
      this.#remove(call);
    }
    this.#drop(peer, error);
  }

  #turnAway(call: CallId, topic: string | undefined, bytes: Uint8Array, error: CallError): void {
    if (topic === undefined) this.#context.emit({ kind: 'message-returned', call, bytes });
    else this.#context.emit({ kind: 'call-failed', call, error, mayHaveRun: false });
  }

  #drop(peer: Peer, error: CallError): void {
    if (this.#peers.get(peer.name) !== peer) return;
    for (const call of [...peer.sent, ...peer.waiting]) {
      this.#fail(call, error);
      this.#remove(call);
    }
    this.#peers.delete(peer.name);
    this.#unconnected.delete(peer);
    this.#deadlines.delete(peer);
    if (!peer.connection) return;
    this.#connected.delete(peer.connection.stream);
    peer.connection.close();
  }

  #fail({ id, bytes }: Call, error: CallError): void {
    this.#context.emit({ kind: 'call-failed', call: id, error, mayHaveRun: bytes === undefined });
  }

  #remove(call: Call): void {
    this.#calls.delete(call.id);
    this.#deadlines.delete(call);
    (call.bytes ? call.peer.waiting : call.peer.sent).delete(call);
    this.#countWaiting(call.peer, -(call.bytes?.length ?? 0));
  }

  #countWaiting(peer: Peer, bytes: number): void {
    peer.waitingBytes += bytes;
    this.#waitingBytes += bytes;
  }
}

function isIdle({ waiting, sent }: Peer): boolean {
  return waiting.size + sent.size === 0;
}
