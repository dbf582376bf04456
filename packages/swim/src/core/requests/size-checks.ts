import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { Deadlines } from '../deadlines.js';
import { isReachable } from '../membership/claims.js';
import type { Member } from '../membership/member.js';
import type { StreamId } from '../messages.js';
import { payloadBytesMax } from '../transport/terms.js';
import type { CallContext } from './call-context.js';
import { noRoute, unavailable, type Excess } from './call-errors.js';
import type { Connection } from './connection.js';
import type { Dialer, Found, Search } from './dialer.js';
import { decodeCallFrame, encodeCallFrame } from './frames.js';
import type { CallError } from './messages.js';

/** No member has a handler for this topic. */
export const sizeTopic = '\0engram.size';
/** What a frame may have beside its payload. It is within `frameReservedBytes`. */
const paddingBytes = 3_072;

/** Why a payload must not be sent. A `CallError` means that the limit could not be found. */
export type Obstacle = Excess | CallError;

/** Without an obstacle, the payload must be checked again. */
type OnTried = (obstacle: Obstacle | undefined, now: Instant) => void;

interface Trial {
  readonly member: Member;
  readonly bytes: number;
  readonly waiting: { readonly bytes: number; readonly onTried: OnTried }[];
  search: Search | undefined;
  stream: StreamId | undefined;
}

/**
 * Keeps a frame off a connection unless its member and its relay take that size, because a larger one ends the connection
 * with all of its calls. A member of version 2 tells no limit. It is sent what it takes by default, and anything larger only
 * after a trial of that size on a connection of its own.
 */
export class SizeChecks {
  readonly #context: CallContext;
  readonly #dialer: Dialer;
  readonly #trials = new Map<NodeId, Trial>();
  readonly #byStream = new Map<StreamId, Trial>();
  readonly #deadlines = new Deadlines<Trial>();
  /** The largest trial that each running member has passed. */
  readonly #passed = new Map<NodeId, Pick<Trial, 'member' | 'bytes'>>();

  constructor(context: CallContext, dialer: Dialer) {
    this.#context = context;
    this.#dialer = dialer;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  /** After `on-trial`, `onTried` is called once, in a later event, unless the node stops. */
  check({ hops }: Connection, bytes: number, onTried: OnTried, now: Instant): 'fits' | 'on-trial' | Obstacle {
    for (const { name, streamBytesMax } of hops) {
      if (streamBytesMax === undefined) continue;
      const bytesMax = payloadBytesMax({ streamBytesMax });
      if (bytes > bytesMax) return { limitedBy: name, bytes, bytesMax, isTold: true };
    }
    const untried = hops.find((hop) => hop.streamBytesMax === undefined && bytes > this.#provenBytes(hop.name));
    if (!untried) return 'fits';
    const member = this.#context.membership.member(untried.name);
    if (!member) return unavailable(`${untried.name} is not a member`);
    const trial = this.#trials.get(member.id) ?? this.#start(member, bytes, now);
    trial.waiting.push({ bytes, onTried });
    return 'on-trial';
  }

  /** Any frame shows that the member has read the whole trial. Returns false if the stream belongs to none. */
  received(stream: StreamId, now: Instant): boolean {
    const trial = this.#byStream.get(stream);
    if (!trial) return false;
    this.#passed.set(trial.member.id, { member: trial.member, bytes: trial.bytes });
    this.#end(trial, () => undefined, now);
    return true;
  }

  /** A crash closes the connection too, so the size counts as the cause only if the member still responds. */
  closed(stream: StreamId, now: Instant): void {
    const trial = this.#byStream.get(stream);
    if (!trial) return;
    this.#release(trial);
    const { id: limitedBy } = trial.member;
    const excessOf = (bytes: number): Excess | undefined =>
      bytes >= trial.bytes ? { limitedBy, bytes, bytesMax: this.#provenBytes(limitedBy), isTold: false } : undefined;
    this.#dial(trial, (at) => this.#end(trial, excessOf, at), now);
  }

  memberChanged(member: Member): void {
    const isSameProcess = this.#passed.get(member.id)?.member.generation === member.generation;
    if (!isSameProcess || !isReachable(member)) this.#passed.delete(member.id);
  }

  wake(now: Instant): void {
    for (const trial of this.#deadlines.due(now))
      this.#end(trial, () => unavailable(`${trial.member.id} does not respond on its connection`), now);
  }

  stop(): void {
    for (const trial of this.#trials.values()) this.#release(trial);
    this.#trials.clear();
  }

  #provenBytes(name: NodeId): number {
    return this.#passed.get(name)?.bytes ?? payloadBytesMax(undefined);
  }

  #start(member: Member, bytes: number, now: Instant): Trial {
    const trial: Trial = { member, bytes, waiting: [], search: undefined, stream: undefined };
    this.#trials.set(member.id, trial);
    this.#dial(trial, (at) => this.#send(trial, at), now);
    return trial;
  }

  #dial(trial: Trial, onWelcome: (now: Instant) => void, now: Instant): void {
    const { member } = trial;
    const onFound = ({ stream, response }: Found, at: Instant): void => {
      trial.search = undefined;
      trial.stream = stream;
      const message = decodeCallFrame(response)?.message;
      if (message?.kind === 'welcome' && message.generation === member.generation) return onWelcome(at);
      this.#end(trial, () => unavailable(`${member.id} refused the connection`), at);
    };
    const onFailed = (reason: string, at: Instant): void => this.#end(trial, () => noRoute(member.id, reason), at);
    trial.search = this.#dialer.start({ member, purpose: 'call', onFound, onFailed }, now);
  }

  #send(trial: Trial, now: Instant): void {
    const stream = trial.stream!;
    const timeoutMs = 2 * this.#context.membership.options.streamTimeoutMs;
    const padding = new Uint8Array(trial.bytes + paddingBytes);
    const message = { kind: 'request', id: 1, timeoutMs, topic: sizeTopic, bytes: padding } as const;
    const bytes = encodeCallFrame({ tag: this.#context.tag, credit: 0, message });
    this.#byStream.set(stream, trial);
    this.#deadlines.set(trial, plusMs(now, timeoutMs));
    this.#context.emit({ kind: 'send-stream', stream, bytes });
  }

  #end(trial: Trial, obstacleOf: (bytes: number) => Obstacle | undefined, now: Instant): void {
    this.#release(trial);
    this.#trials.delete(trial.member.id);
    for (const { bytes, onTried } of trial.waiting) onTried(obstacleOf(bytes), now);
  }

  #release(trial: Trial): void {
    const { search, stream } = trial;
    trial.search = undefined;
    trial.stream = undefined;
    this.#deadlines.delete(trial);
    if (search) this.#dialer.cancel(search);
    if (stream === undefined) return;
    this.#byStream.delete(stream);
    this.#context.emit({ kind: 'close-stream', stream });
  }
}
