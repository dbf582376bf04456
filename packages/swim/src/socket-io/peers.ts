import { after, EngramError, nowMs } from '@engram/kernel';
import { wrongArgument } from '@engram/kernel/internal/core';
import { sleep } from '@engram/kernel/node';
import { partsOf, type HostParts } from '@engram/kernel/internal/node';
import { Audience, type AudienceChange } from './audience.js';
import { decodeBatch, queueBytesMax, SharedBatches } from './batch.js';
import type { AdapterBus } from './bus.js';
import { Inbox } from './inbox.js';
import { Introduction } from './introduction.js';
import { decodeHead, decodeLine, encodeLine, encodeMessage } from './lines.js';
import { flushMs, LossWatch, startMs, type Loss } from './loss-watch.js';
import { encodeNotice, type Notice } from './notices.js';
import { Outbox } from './outbox.js';

/** Sends one of the replies to a question. Undefined only ends them. */
export type Reply = (value: unknown, isLast?: boolean) => void;

export interface Question {
  readonly timeoutMs: number;
  /** How the message of a timeout begins. */
  timeoutWords?(asked: number): string;
  onReply(value: unknown, member: string): void;
  /** The member has sent its last reply, or is absent. */
  onDone?(member: string): void;
  onEnd?(error: EngramError | undefined): void;
}

/** The Socket.IO server that gets the messages of the other members. */
export interface Receiver<Message> {
  onMessage(message: Message, reply: Reply | undefined): unknown;
  /** Whether a message is worth decoding, judged by its namespace and rooms. */
  wants?(head: Message): boolean;
  onLoss(loss: Loss): void;
  onError(error: unknown): void;
}

interface OpenQuestion {
  readonly question: Question;
  readonly awaited: Set<string>;
  readonly cancelTimeout: () => void;
}

type Line<Message> =
  | { readonly notice: Notice }
  | { readonly message?: Message; readonly id?: number }
  | { readonly replyTo: number; readonly value?: unknown; readonly isLast: boolean; readonly error?: string };

/** A member that is killed after it has got a question is noticed by a request that fails. */
const checkEveryMs = 200;
const goneInboxesMax = 1_000;

/** A closed server still sends, and a member reads one stream per node and topic. So the next server continues that stream. */
const streams = new WeakMap<AdapterBus, Map<string, unknown>>();

/**
 * Messages and questions to all other members, in the order in which this process sends them.
 *
 * Lines for a member that is away wait for its return. Invariant: a member gets no line that follows one that it has missed,
 * unless a notice has come first. That holds for a stranger too, and after `close`.
 *
 * Messages and questions work after `close` too, because Socket.IO closes its adapter while the handlers of `disconnect` still run.
 * Invariant: this listens on the node until `close` has ended, and after that only while something is under way.
 */
export class Peers<Message> {
  readonly #swim: AdapterBus;
  readonly #host: HostParts;
  readonly #topic: string;
  readonly #onError = (error: unknown): void => this.#receiver.onError(error);
  readonly #outboxes = new Map<string, Outbox>();
  readonly #inboxes = new Map<string, Inbox>();
  readonly #questions = new Map<number, OpenQuestion>();
  readonly #audience = new Audience();
  readonly #introduction = new Introduction();
  readonly #sender: number;
  readonly #batches = new SharedBatches(() => ({ sender: this.#sender, number: ++this.#count }));
  /** Numbers batches and questions. It begins at random, so that a reply to an earlier process fits no question. */
  #count: number;
  /** Numbers the messages, which all members get alike. */
  #seq = 0;
  /** Present while the server is open. */
  #watch: LossWatch | undefined;
  #cancelCheck: (() => void) | undefined;
  #stopListening: readonly (() => void)[] | undefined;
  #receiver: Receiver<Message>;
  /** What waits for the members to be known, in order. */
  #held: { readonly sends: (() => void)[]; bytes: number; hasOverflowed?: true } | undefined;
  #state: 'open' | 'closing' | 'closed' | 'node-stopped' = 'closed';

  static open<Message>(swim: AdapterBus, topic: string, receiver: Receiver<Message>): Peers<Message> {
    const topics = streams.get(swim) ?? new Map<string, unknown>();
    const peers = (topics.get(topic) as Peers<Message> | undefined) ?? new Peers(swim, topic, receiver);
    if (peers.#state === 'open')
      throw wrongArgument(`A Socket.IO server of this node has the topic ${topic} already; use another topic`);
    peers.#listen();
    peers.#receiver = receiver;
    peers.#state = 'open';
    peers.#startWatch();
    streams.set(swim, topics.set(topic, peers));
    return peers;
  }

  private constructor(swim: AdapterBus, topic: string, receiver: Receiver<Message>) {
    this.#swim = swim;
    this.#host = partsOf(swim.host);
    this.#topic = topic;
    this.#receiver = receiver;
    this.#sender = this.#count = Math.floor(swim.host.random() * 2 ** 47);
    swim.drainWhile?.(() => this.#isSending);
    swim.lendBytes?.();
  }

  #startWatch(): void {
    this.#updateAudience();
    this.#watch = new LossWatch({
      clock: this.#host.backgroundClock,
      audience: this.#audience,
      positionsOf: (member) => this.#inboxOf(member).positions,
      hint: (names, notice) => this.#hint(names, notice),
      onTick: () => this.#tellOfGaps(),
      onLoss: (loss) => this.#guarded(() => this.#receiver.onLoss(loss)),
    });
  }

  get #names(): readonly string[] {
    this.#updateAudience();
    return this.#audience.present;
  }

  #updateAudience(): void {
    const { members, name: self } = this.#swim;
    if (!this.#isStarting) this.#introduction.skipKept();
    const others = members.reachable.filter(({ name }) => name !== self);
    const changes = this.#audience.update(others, nowMs(this.#host.clock));
    for (const change of changes) this.#greet(change);
    for (const { kind, name } of changes) if (kind === 'away' || kind === 'replaced') this.#watch?.reportOn(name);
    // This calls the program, which may emit. So the notices come first.
    for (const { kind, name } of changes) if (kind === 'away' || kind === 'forgotten') this.#absent(name);
  }

  #greet(change: AudienceChange): void {
    const { kind, name } = change;
    if (kind === 'forgotten') this.#closeOutbox(name);
    if (kind === 'met') for (const line of this.#introduction.lines(nowMs(this.#host.clock))) this.#send([name], line);
    if (change.kind === 'returned' && this.#watch) this.#notify([name], { kind: 'was-away', awayMs: change.awayMs });
  }

  #tellOfGaps(): void {
    for (const name of this.#names) if (this.#outboxes.get(name)?.hasGap) this.#outboxOf(name).push(Buffer.alloc(0));
  }

  #noteGap(name: string): void {
    this.#outboxOf(name).hasGap = true;
    // The outbox may be gone before the member returns.
    this.#noteEmit();
  }

  /** A new server that is alone has probably not met the others yet. */
  get #isStarting(): boolean {
    return this.#watch !== undefined && nowMs(this.#host.clock) < this.#watch.openedAtMs + startMs;
  }

  #noteEmit(): void {
    this.#introduction.skip(nowMs(this.#host.clock));
  }

  /** Sends a line to the given members, and keeps it for those that are away, or that a new server has yet to meet. Any other has a gap. */
  #emit(names: readonly string[], bytes: Buffer): void {
    const isEarly = names.length === 0 && this.#isStarting && !this.#held?.hasOverflowed;
    if (isEarly) this.#introduction.keep(bytes, nowMs(this.#host.clock));
    else this.#noteEmit();
    this.#send(names, bytes);
    const { present, away } = this.#audience;
    if (names.length === 0) for (const name of present) this.#noteGap(name);
    if (this.#watch) this.#send(away, bytes);
    else for (const name of away) this.#noteGap(name);
  }

  #notify(names: readonly string[], notice: Notice): void {
    this.#send(names, encodeNotice(notice));
  }

  #hint(names: readonly string[], notice: Notice): void {
    const line = encodeNotice(notice);
    for (const name of names) if (this.#audience.has(name)) this.#outboxOf(name).hint(line);
  }

  /** Calls `use` with the other members once they are known. Consecutive calls of this and `ask` see the same ones. */
  withMembers(use: (names: readonly string[]) => void, bytes: number = 0): void {
    // Something else may have taken the topic of a closed server, and would get its replies.
    this.#guarded(() => this.#listen());
    if (!this.#stopListening) return use([]);
    const joining = this.#held ? undefined : this.#swim.joining;
    if (joining) void this.#holdUntil(joining);
    const held = this.#held;
    if (!held) {
      use(this.#names);
      return this.#releaseIfUnused();
    }
    if (held.bytes + bytes <= queueBytesMax) {
      held.bytes += bytes;
      return void held.sends.push(() => use(this.#names));
    }
    if (!held.hasOverflowed)
      this.#onError(
        new EngramError('overloaded', 'Messages of Socket.IO are dropped: at most 64 MiB can wait for the cluster.'),
      );
    held.hasOverflowed = true;
    use([]);
  }

  tell(message: Message): void {
    if (this.#isAlone) return this.#noteEmit();
    const bytes = encodeMessage(message, ++this.#seq);
    this.withMembers((names) => this.#emit(names, bytes), bytes.length);
  }

  ask(message: Message, question: Question): void {
    if (this.#isAlone) {
      this.#noteEmit();
      return this.#awaitReplies(0, [], question);
    }
    const id = ++this.#count;
    const bytes = encodeMessage(message, ++this.#seq, id);
    this.withMembers((names) => {
      this.#emit(names, bytes);
      this.#awaitReplies(id, names, question);
    }, bytes.length);
  }

  /** A process that is known to be alone need not encode anything. */
  get #isAlone(): boolean {
    if (this.#state !== 'open' || this.#held || this.#swim.joining || this.#isStarting) return false;
    return this.#names.length === 0 && this.#audience.away.length === 0;
  }

  async #holdUntil(joining: Promise<void>): Promise<void> {
    this.#held = { sends: [], bytes: 0 };
    await joining;
    for (const send of this.#held.sends) this.#guarded(send);
    this.#held = undefined;
    this.#releaseIfUnused();
  }

  #awaitReplies(id: number, names: readonly string[], question: Question): void {
    if (names.length === 0) return void Promise.resolve().then(() => question.onEnd?.(undefined));
    const awaited = new Set(names);
    const cancelTimeout = after(this.#host.clock, question.timeoutMs, () => {
      const text = `${[...awaited].join(', ')} did not respond within ${question.timeoutMs} ms.`;
      // Programs look for the words of the other adapters.
      const words = question.timeoutWords?.(names.length) ?? 'timeout reached';
      // A rejection in a handler of `disconnect` would end the process before it has left.
      this.#end(id, this.#state === 'open' ? new EngramError('deadline_exceeded', `${words}: ${text}`) : undefined);
    });
    this.#questions.set(id, { question, awaited, cancelTimeout });
    this.#checkLater();
  }

  /** Waits for open questions and unsent messages, so that the node can leave next. Questions that take too long end with the replies that they have. */
  async close(): Promise<void> {
    this.#state = 'closing';
    this.#tellOfGaps();
    this.#watch?.stop();
    this.#watch = undefined;
    this.#abandon(this.#audience.away);
    // From now on each request waits for its member, and so for those before it.
    for (const [name, outbox] of this.#outboxes) if (this.#swim.isUnconfirmed?.(name)) outbox.push(Buffer.alloc(0));
    if (this.#held) await this.#swim.joining;
    if (this.#isFlushing || this.#names.length > 0) await this.#flush();
    if (this.#state === 'closing') this.#state = 'closed';
    this.#releaseIfUnused();
  }

  async #flush(): Promise<void> {
    const endsAtMs = nowMs(this.#host.clock) + flushMs;
    // Each look follows a timer, so a handler has gone on from its last reply by then.
    do await sleep(this.#host.clock, 1);
    while (this.#isFlushing && nowMs(this.#host.clock) < endsAtMs);
    if (this.#isFlushing) await this.#giveUp();
  }

  get #isFlushing(): boolean {
    return this.#state !== 'open' && this.#isSending;
  }

  get #isSending(): boolean {
    return (
      this.#held !== undefined ||
      this.#questions.size > 0 ||
      [...this.#outboxes].some(([name, { sending }]) => sending && !this.#audience.away.includes(name))
    );
  }

  /** What the handlers emit next still reaches the members that respond. */
  async #giveUp(): Promise<void> {
    for (const name of this.#outboxes.keys()) this.#absent(name);
    await sleep(this.#host.clock, checkEveryMs);
    if (!this.#isFlushing) return;
    this.#abandon([...this.#outboxes.keys()]);
    if (this.#isFlushing) await sleep(this.#host.clock, checkEveryMs);
  }

  /** This process ends, so the others have to tell those members whose lines it drops. */
  #abandon(names: readonly string[]): void {
    const missed = names.filter((name) => this.#outboxes.get(name)?.hasLines);
    for (const name of names) this.#closeOutbox(name);
    for (const name of missed) this.#noteGap(name);
    for (const name of names) this.#absent(name);
    const others = this.#audience.present.filter((name) => !missed.includes(name));
    for (const member of missed) this.#notify(others, { kind: 'missed-by', member });
  }

  #listen(): void {
    const swim = this.#swim;
    this.#stopListening ??= [
      swim.handle((bytes, { from }) => this.#inboxOf(from).take(decodeBatch(bytes)), { topic: this.#topic }),
      swim.on('joined', () => this.#updateAudience()),
      swim.on('dead', ({ member }) => this.#onDead(member.name)),
      swim.on('left', ({ member }) => this.#onLeft(member.name)),
      swim.on('restarted', ({ member }) => this.#forget(member.name)),
    ];
  }

  #onLeft(name: string): void {
    this.#watch?.noteLeave(name);
    this.#forget(name);
  }

  #onDead(name: string): void {
    if (!this.#watch) return this.#forget(name);
    if (this.#swim.isUnconfirmed?.(name)) {
      this.#closeOutbox(name);
      this.#noteGap(name);
    }
    this.#updateAudience();
    this.#absent(name);
  }

  #releaseIfUnused(): void {
    if (this.#state === 'open' || this.#state === 'closing' || this.#isFlushing) return;
    for (const stop of this.#stopListening ?? []) stop();
    this.#cancelCheck?.();
    this.#stopListening = this.#cancelCheck = undefined;
  }

  /** The node of a closed server will not join again, so nothing waits for it. */
  #onNodeStopped(member: string, cause: unknown): void {
    if (this.#state === 'open') return;
    this.#drop(member);
    if (this.#state === 'node-stopped') return;
    this.#state = 'node-stopped';
    const hint = 'Await io.close() and your handlers of disconnect before the node leaves.';
    this.#onError(
      new EngramError('shutting_down', 'Messages of Socket.IO were dropped: the node has stopped.', { cause, hint }),
    );
  }

  #send(names: readonly string[], bytes: Buffer): void {
    for (const name of names) this.#outboxOf(name).push(bytes);
  }

  #takeLine(from: string, bytes: Buffer): void {
    const head = decodeHead(bytes) as Message | undefined;
    if (!head || this.#receiver.wants?.(head) !== false) this.#receive(from, bytes).catch(this.#onError);
  }

  async #receive(from: string, bytes: Buffer): Promise<void> {
    const line = decodeLine(bytes) as Line<Message>;
    if ('notice' in line) return this.#takeNotice(from, line.notice);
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
    // A later release may send other kinds of line.
    if (message === undefined) return;
    if (replyTo === undefined) return void (await this.#receiver.onMessage(message, undefined));
    try {
      await this.#receiver.onMessage(message, (value, isLast = true) =>
        this.#send([from], encodeLine({ replyTo, value, isLast })),
      );
    } catch (error) {
      this.#send([from], encodeLine({ replyTo, isLast: true, error: String(error) }));
      throw error;
    }
  }

  #takeNotice(from: string, notice: Notice): void {
    this.#updateAudience();
    if (notice.kind !== 'missed-by') return this.#watch?.take(notice, from);
    if (this.#audience.has(notice.member)) this.#noteGap(notice.member);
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
    this.#releaseIfUnused();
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

  #forget(name: string): void {
    if (this.#audience.present.includes(name)) this.#watch?.reportOn(name);
    this.#audience.forget(name, nowMs(this.#host.clock));
    this.#drop(name);
  }

  #drop(name: string): void {
    this.#closeOutbox(name);
    this.#absent(name);
  }

  #closeOutbox(name: string): void {
    this.#outboxes.get(name)?.close();
    this.#outboxes.delete(name);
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
    for (const [name, { sending }] of this.#outboxes)
      if (!sending && !this.#audience.has(name) && !this.#swim.members.get(name)) this.#drop(name);
    outbox = new Outbox({
      host: this.#host,
      member,
      request: (bytes, signal, isOwed) => {
        const [swim, topic] = [this.#swim, this.#topic];
        // Whatever is unconfirmed when the member dies counts as a gap.
        const confirmsLater = isOwed && swim.isUnconfirmed !== undefined && this.#state === 'open';
        return swim.request(member, bytes, confirmsLater ? { topic, signal, confirmsLater } : { topic, signal });
      },
      gather: () => this.#swim.gather?.(),
      batches: this.#batches,
      onAbsent: () => this.#absent(member),
      onNodeStopped: (error) => this.#onNodeStopped(member, error),
      onIdle: () => this.#releaseIfUnused(),
      // Most members that are away have ended, and have no clients that could miss anything.
      onError: (error) => void (this.#audience.present.includes(member) && this.#onError(error)),
    });
    this.#outboxes.set(member, outbox);
    return outbox;
  }

  /** The inbox of a member that has gone stays, because it may be alive and repeat its batches. */
  #inboxOf(member: string): Inbox {
    let inbox = this.#inboxes.get(member);
    if (inbox) return inbox;
    const gone = [...this.#inboxes].filter(([name]) => !this.#swim.members.get(name));
    for (const [, each] of gone) each.dropPieces();
    for (const [name] of gone.slice(0, -goneInboxesMax)) this.#inboxes.delete(name);
    inbox = new Inbox(
      this.#host,
      (line) => this.#guarded(() => this.#takeLine(member, line)),
      () => this.#watch?.take({ kind: 'gap' }, member),
    );
    this.#inboxes.set(member, inbox);
    return inbox;
  }
}
