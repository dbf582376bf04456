import { after, EngramError } from '@engram/kernel';
import { partsOf, type HostParts } from '@engram/kernel/internal/node';
import { sleep } from '@engram/kernel/node';
import type { SwimHandle } from '../node/create-swim.js';
import { decodeBatch } from './batch.js';
import { Inbox } from './inbox.js';
import { decodeLine, encodeLine } from './lines.js';
import { Outbox } from './outbox.js';

/** What the adapter needs of a node. The result of `createSwim` has it, and so has `node.swim` of a cluster node. */
export type AdapterSwim = Pick<SwimHandle<unknown>, 'name' | 'host' | 'members' | 'on' | 'request' | 'handle'>;

/** Sends one of the replies to a question. Undefined only ends them. */
export type Reply = (value: unknown, isLast?: boolean) => void;

export interface Question {
  readonly timeoutMs: number;
  onReply(value: unknown, member: string): void;
  /** The member has sent its last reply, or is absent. */
  onDone?(member: string): void;
  onEnd?(error: EngramError | undefined): void;
}

interface OpenQuestion {
  readonly question: Question;
  readonly awaited: Set<string>;
  readonly cancelTimeout: () => void;
}

type Line<Message> =
  | { readonly message: Message; readonly id?: number }
  | { readonly replyTo: number; readonly value?: unknown; readonly isLast: boolean; readonly error?: string };

/** A member that is killed after it has got a question is noticed by a request that fails. */
const checkEveryMs = 200;
const flushMs = 2_000;

/** Messages and questions to all other members, in the order in which this process sends them. */
export class Peers<Message> {
  readonly #swim: AdapterSwim;
  readonly #host: HostParts;
  readonly #topic: string;
  readonly #onMessage: (message: Message, reply: Reply | undefined) => unknown;
  readonly #onError: (error: unknown) => void;
  readonly #outboxes = new Map<string, Outbox>();
  readonly #inboxes = new Map<string, Inbox>();
  readonly #questions = new Map<number, OpenQuestion>();
  readonly #stopListening: readonly (() => void)[];
  readonly #sender: number;
  /** Numbers batches and questions. It begins at random, so that a reply to an earlier process fits no question. */
  #count: number;
  #cancelCheck: (() => void) | undefined;
  #isClosed = false;

  constructor(
    swim: AdapterSwim,
    topic: string,
    onMessage: (message: Message, reply: Reply | undefined) => unknown,
    onError: (error: unknown) => void,
  ) {
    this.#swim = swim;
    this.#host = partsOf(swim.host);
    this.#topic = topic;
    this.#onMessage = onMessage;
    this.#onError = onError;
    this.#sender = this.#count = Math.floor(swim.host.random() * 2 ** 47);
    this.#stopListening = [
      swim.handle((bytes, { from }) => this.#inboxOf(from).take(decodeBatch(bytes)), { topic }),
      ...(['dead', 'left', 'restarted'] as const).map((type) => swim.on(type, ({ member }) => this.#drop(member.name))),
    ];
  }

  get names(): string[] {
    const { members, name: self } = this.#swim;
    return this.#isClosed ? [] : members.reachable.map(({ name }) => name).filter((name) => name !== self);
  }

  tell(message: Message): void {
    this.#send(this.names, { message });
  }

  ask(message: Message, question: Question): void {
    const [names, id] = [this.names, ++this.#count];
    if (names.length === 0) return queueMicrotask(() => question.onEnd?.(undefined));
    this.#send(names, { message, id });
    const awaited = new Set(names);
    const cancelTimeout = after(this.#host.clock, question.timeoutMs, () => {
      const text = `${[...awaited].join(', ')} did not respond within ${question.timeoutMs} ms.`;
      this.#end(id, new EngramError('deadline_exceeded', text));
    });
    this.#questions.set(id, { question, awaited, cancelTimeout });
    this.#checkLater();
  }

  /** Takes no more messages, and gives those that wait a moment to arrive. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const stop of this.#stopListening) stop();
    this.#cancelCheck?.();
    for (const id of this.#questions.keys()) this.#end(id, new EngramError('shutting_down', 'Socket.IO is closed.'));
    const flushed = new AbortController();
    void Promise.all([...this.#outboxes.values()].map(({ sending }) => sending)).then(() => flushed.abort());
    await sleep(this.#host.clock, flushMs, flushed.signal);
    for (const name of this.#outboxes.keys()) this.#drop(name);
  }

  #send(names: readonly string[], line: Line<Message>): void {
    if (names.length === 0 || this.#isClosed) return;
    const bytes = encodeLine(line);
    for (const name of names) this.#outboxOf(name).push(bytes);
  }

  async #receive(from: string, bytes: Buffer): Promise<void> {
    const line = decodeLine(bytes) as Line<Message>;
    if ('replyTo' in line) {
      const open = this.#questions.get(line.replyTo);
      if (!open?.awaited.has(from)) return;
      if (line.error !== undefined)
        return this.#end(line.replyTo, new EngramError('internal', `${from} has failed: ${line.error}`));
      if ('value' in line) open.question.onReply(line.value, from);
      if (line.isLast) this.#stopAwaiting(line.replyTo, from);
      return;
    }
    const { message, id: replyTo } = line;
    if (replyTo === undefined) return void (await this.#onMessage(message, undefined));
    try {
      await this.#onMessage(message, (value, isLast = true) => this.#send([from], { replyTo, value, isLast }));
    } catch (error) {
      this.#send([from], { replyTo, isLast: true, error: String(error) });
      throw error;
    }
  }

  #stopAwaiting(id: number, name: string): void {
    const open = this.#questions.get(id);
    if (!open?.awaited.delete(name)) return;
    this.#guarded(() => open.question.onDone?.(name));
    if (open.awaited.size === 0) this.#end(id, undefined);
  }

  #end(id: number, error: EngramError | undefined): void {
    const open = this.#questions.get(id);
    this.#questions.delete(id);
    open?.cancelTimeout();
    this.#guarded(() => open?.question.onEnd?.(error));
  }

  #checkLater(): void {
    this.#cancelCheck ??= after(this.#host.backgroundClock, checkEveryMs, () => {
      this.#cancelCheck = undefined;
      for (const name of new Set([...this.#questions.values()].flatMap(({ awaited }) => [...awaited])))
        if (!this.#outboxOf(name).sending) this.#outboxOf(name).push(Buffer.alloc(0));
      if (this.#questions.size > 0) this.#checkLater();
    });
  }

  #absent(name: string): void {
    for (const id of [...this.#questions.keys()]) this.#stopAwaiting(id, name);
  }

  #drop(name: string): void {
    this.#outboxes.get(name)?.close();
    this.#outboxes.delete(name);
    this.#absent(name);
  }

  /** A callback of the program must not stop the messages. */
  #guarded(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.#onError(error);
    }
  }

  #outboxOf(member: string): Outbox {
    let outbox = this.#outboxes.get(member);
    if (outbox) return outbox;
    for (const [name, { sending }] of this.#outboxes) if (!sending && !this.#swim.members.get(name)) this.#drop(name);
    outbox = new Outbox({
      host: this.#host,
      member,
      request: (bytes, signal) => this.#swim.request(member, bytes, { topic: this.#topic, signal }),
      nextId: () => ({ sender: this.#sender, number: ++this.#count }),
      onAbsent: () => this.#absent(member),
      onError: this.#onError,
    });
    this.#outboxes.set(member, outbox);
    return outbox;
  }

  /** The inbox of a dead member stays while swim knows it, because it may be alive and repeat a batch. */
  #inboxOf(member: string): Inbox {
    let inbox = this.#inboxes.get(member);
    if (inbox) return inbox;
    for (const name of this.#inboxes.keys()) if (!this.#swim.members.get(name)) this.#inboxes.delete(name);
    inbox = new Inbox(this.#host, (line) => void this.#receive(member, line).catch(this.#onError));
    this.#inboxes.set(member, inbox);
    return inbox;
  }
}
