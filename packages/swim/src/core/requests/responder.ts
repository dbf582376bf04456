import { plusMs, type Instant } from '@engram/kernel';
import { updateTopic } from '../broadcasts/update.js';
import { Deadlines } from '../deadlines.js';
import type { Address, Identity, Member } from '../membership/member.js';
import type { Rejection, StreamId } from '../messages.js';
import { tooLarge } from '../membership/metadata.js';
import type { CallContext } from './call-context.js';
import { departure, tooLargeFor, unavailable } from './call-errors.js';
import { Connection } from './connection.js';
import { failureTextMax, leavingText, type CallMessage, type Reply } from './frames.js';
import type { Opening } from './hello.js';
import type { CallError, HandlerFailed, RunId } from './messages.js';
import type { Obstacle, SizeChecks } from './size-checks.js';

/** A connection that another member opened. Its maps are keyed by the caller's ids. */
interface Client {
  readonly caller: Identity;
  readonly connection: Connection;
  readonly runs: Map<number, Run>;
  /** Replies that wait for room on the connection. */
  readonly replies: Map<number, Reply>;
  /** The answers among them that wait for `SizeChecks`. */
  readonly onTrial: Set<number>;
  lastId: number;
}

interface Run {
  readonly run: RunId;
  readonly client: Client;
  readonly id: number;
  readonly bytesLength: number;
  readonly isUpdate: boolean;
}

const nothing = new Uint8Array(0);

/** Answers the calls of other members. Handlers run side by side, and each reply is sent when it is ready. */
export class Responder {
  /** Whether new requests are refused. */
  isLeaving = false;
  readonly #context: CallContext;
  readonly #sizes: SizeChecks;
  readonly #clients = new Map<StreamId, Client>();
  readonly #runs = new Map<RunId, Run>();
  readonly #deadlines = new Deadlines<Run | Client>();
  /** Payload of running handlers and of unsent answers. */
  #heldBytes = 0;
  #nextRun: RunId = 1;

  constructor(context: CallContext, sizes: SizeChecks) {
    this.#context = context;
    this.#sizes = sizes;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  /** Updates of broadcasts do not count, because they keep coming while this node leaves. */
  get owesReplies(): boolean {
    for (const run of this.#runs.values()) if (!run.isUpdate) return true;
    return [...this.#clients.values()].some(({ replies }) => replies.size > 0);
  }

  accept(stream: StreamId, from: Address, { from: caller, readsTerms }: Opening, now: Instant): void {
    const { limits } = this.#context;
    const connection = new Connection(this.#context, stream, from);
    if (this.#clients.size >= limits.connectionsMax) {
      connection.send({ kind: 'failure', id: 0, failure: 'busy', text: '' });
      return connection.close();
    }
    const client: Client = { caller, connection, runs: new Map(), replies: new Map(), onTrial: new Set(), lastId: 0 };
    this.#clients.set(stream, client);
    connection.agree(caller.id, undefined);
    connection.send(this.#context.welcome(readsTerms));
    this.#proceed(client, now);
  }

  received(stream: StreamId, bytes: Uint8Array, now: Instant): void {
    const client = this.#clients.get(stream);
    if (!client) return;
    const message = client.connection.read(bytes);
    const rejection = typeof message === 'string' ? message : this.#serve(client, message, now);
    if (!rejection) return this.#proceed(client, now);
    client.connection.reject(rejection);
    this.#drop(client, unavailable(`the input of ${client.caller.id} was rejected: ${rejection}`));
  }

  returned(id: RunId, bytes: Uint8Array, now: Instant): void {
    const run = this.#runs.get(id);
    if (!run) return;
    const { membership, limits } = this.#context;
    const { messageBytesMax } = membership.options;
    if (bytes.length > messageBytesMax && !run.isUpdate)
      return this.failed(
        id,
        { failure: 'answer-too-large', text: tooLarge('an answer', bytes.length, messageBytesMax) },
        now,
      );
    if (!run.client.connection.hasRoom && this.#heldBytes - run.bytesLength + bytes.length > limits.bytesMax)
      return this.failed(id, { failure: 'answer-dropped', text: '' }, now);
    this.#finish(run, { kind: 'answer', id: run.id, bytes }, now);
  }

  failed(id: RunId, { failure, text, errorParts }: Omit<HandlerFailed, 'kind' | 'run'>, now: Instant): void {
    const run = this.#runs.get(id);
    if (!run) return;
    const reply = { kind: 'failure' as const, id: run.id, failure, text: text.slice(0, failureTextMax) };
    const bytesMax = Math.min(this.#context.membership.options.messageBytesMax, run.client.connection.safeBytes);
    const fits = errorParts !== undefined && errorParts.length <= bytesMax;
    this.#finish(run, fits ? { ...reply, errorParts } : reply, now);
  }

  closed(stream: StreamId, reason: string): void {
    const client = this.#clients.get(stream);
    if (client) this.#drop(client, unavailable(`the connection from ${client.caller.id} broke: ${reason}`));
  }

  memberChanged(member: Member): void {
    for (const client of this.#clients.values()) {
      const error = client.caller.id === member.id && departure(member, client.caller.generation);
      if (error) this.#drop(client, error);
    }
  }

  stop(error: CallError): void {
    for (const client of this.#clients.values()) this.#drop(client, error);
  }

  wake(now: Instant): void {
    for (const due of this.#deadlines.due(now)) {
      if ('connection' in due) {
        if (due.runs.size === 0) this.#drop(due, unavailable('the connection was idle'));
      } else if (this.#runs.has(due.run)) {
        const message = `the request of ${due.client.caller.id} has timed out`;
        this.#context.emit({ kind: 'abort-handler', run: due.run, error: { code: 'deadline_exceeded', message } });
        this.failed(due.run, { failure: 'late', text: '' }, now);
      }
    }
  }

  #serve(client: Client, message: CallMessage, now: Instant): Rejection | undefined {
    if (message.kind === 'credit' || message.kind === 'unknown') return undefined;
    if (message.kind === 'terms') {
      this.#context.peers.learn(client.caller, message.terms);
      client.connection.agree(client.caller.id, message.terms, message.relay);
      return undefined;
    }
    if (message.kind === 'cancel') return void this.#cancel(client, message.id);
    if (message.kind !== 'request' && message.kind !== 'message') return 'misplaced';
    const { id, bytes } = message;
    const { limits } = this.#context;
    if (id <= client.lastId || client.runs.size + client.replies.size >= limits.callsPerConnectionMax)
      return 'bad-message';
    client.lastId = id;
    const from = client.caller.id;
    if (message.kind === 'message') {
      this.#context.emit({ kind: 'message-received', from, bytes });
      return void this.#queue(client, { kind: 'answer', id, bytes: nothing });
    }
    // Members that leave together would otherwise wait for each other to take their last broadcasts.
    if (this.isLeaving && message.topic !== updateTopic)
      return void this.#queue(client, { kind: 'failure', id, failure: 'busy', text: leavingText });
    if (this.#runs.size >= limits.callsMax || this.#heldBytes + bytes.length > limits.bytesMax)
      return void this.#queue(client, { kind: 'failure', id, failure: 'busy', text: '' });
    const run: Run = {
      run: this.#nextRun++,
      client,
      id,
      bytesLength: bytes.length,
      isUpdate: message.topic === updateTopic,
    };
    this.#runs.set(run.run, run);
    client.runs.set(id, run);
    this.#heldBytes += bytes.length;
    // A cancel does not arrive through a partition, so this side keeps the deadline too.
    this.#deadlines.set(run, plusMs(now, message.timeoutMs));
    return void this.#context.emit({ kind: 'run-handler', run: run.run, from, topic: message.topic, bytes });
  }

  #cancel(client: Client, id: number): void {
    const run = client.runs.get(id);
    if (run) this.#abort(run, { code: 'deadline_exceeded', message: `${client.caller.id} has stopped waiting` });
    this.#unqueue(client, id);
    client.connection.send({ kind: 'credit' });
  }

  #finish(run: Run, reply: Reply, now: Instant): void {
    this.#remove(run);
    this.#queue(run.client, reply);
    this.#proceed(run.client, now);
  }

  /** Sends the replies that the connection has room for, and restarts its idle time. */
  #proceed(client: Client, now: Instant): void {
    for (const reply of client.replies.values()) {
      if (!client.connection.hasRoom) break;
      const isLarge = reply.kind === 'answer' && reply.bytes.length > client.connection.safeBytes;
      if (isLarge && !this.#fits(client, reply.id, reply.bytes.length, now)) continue;
      this.#unqueue(client, reply.id);
      client.connection.send(reply);
    }
    // The caller closes an idle connection sooner. Closing it here could cross a new request.
    this.#deadlines.set(client, plusMs(now, 2 * this.#context.limits.idleMs));
  }

  /** Unless the answer fits, it waits for a trial, or a failure takes its place at the end of the queue. */
  #fits(client: Client, id: number, bytes: number, now: Instant): boolean {
    if (client.onTrial.has(id)) return false;
    const onTried = (obstacle: Obstacle | undefined, at: Instant): void => {
      if (!client.onTrial.delete(id)) return;
      if (obstacle) this.#obstruct(client, id, obstacle);
      this.#proceed(client, at);
    };
    const outcome = this.#sizes.check(client.connection, bytes, onTried, now);
    if (outcome === 'on-trial') client.onTrial.add(id);
    else if (outcome !== 'fits') this.#obstruct(client, id, outcome);
    return outcome === 'fits';
  }

  #obstruct(client: Client, id: number, obstacle: Obstacle): void {
    this.#unqueue(client, id);
    if ('code' in obstacle) return this.#queue(client, { kind: 'failure', id, failure: 'answer-dropped', text: '' });
    const { message: text } = tooLargeFor('an answer', obstacle);
    this.#queue(client, { kind: 'failure', id, failure: 'answer-too-large', text });
  }

  #drop(client: Client, error: CallError): void {
    for (const run of client.runs.values()) this.#abort(run, error);
    for (const id of client.replies.keys()) this.#unqueue(client, id);
    this.#clients.delete(client.connection.stream);
    this.#deadlines.delete(client);
    client.connection.close();
  }

  #abort(run: Run, error: CallError): void {
    this.#remove(run);
    this.#context.emit({ kind: 'abort-handler', run: run.run, error });
  }

  #remove(run: Run): void {
    this.#runs.delete(run.run);
    run.client.runs.delete(run.id);
    this.#deadlines.delete(run);
    this.#heldBytes -= run.bytesLength;
  }

  #queue(client: Client, reply: Reply): void {
    client.replies.set(reply.id, reply);
    this.#heldBytes += lengthOf(reply);
  }

  #unqueue(client: Client, id: number): void {
    this.#heldBytes -= lengthOf(client.replies.get(id));
    client.replies.delete(id);
    client.onTrial.delete(id);
  }
}

function lengthOf(reply: Reply | undefined): number {
  if (!reply) return 0;
  return reply.kind === 'answer' ? reply.bytes.length : reply.text.length + (reply.errorParts?.length ?? 0);
}
