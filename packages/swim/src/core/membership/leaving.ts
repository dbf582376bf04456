import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { sooner } from '../instants.js';
import type { RequestId } from '../messages.js';
import type { OpenStreams } from '../transport/open-streams.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import { refusals } from './refusal-check.js';
import type { VersionedMembers } from './versioned-members.js';
import type { SwimContext } from '../swim-context.js';

/** The first pings go to so many members. Those that confirm may be leaving too, and the news would end with them. */
const toldFirstMax = 32;

/**
 * How long a leave waits for all members to confirm its broadcasts, and then its goodbye. After that one member is enough,
 * because it tells the others. Both together stay well below the 1.6 s after which PM2 kills a process.
 */
export const leavePatienceMs = 250;

/** The departure in progress: pings members until enough have acknowledged it or the timeout expires. */
export class Leaving {
  readonly request: RequestId;
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #endAt: Instant;
  readonly #patientUntil: Instant;
  #tryAt: Instant;
  readonly #confirmed = new Set<NodeId>();
  /** Members at whose address no process listens. */
  readonly #absent = new Set<NodeId>();
  readonly #asked = new Map<number, NodeId>();

  constructor(
    request: RequestId,
    context: SwimContext,
    roster: VersionedMembers,
    writer: PacketWriter,
    streams: OpenStreams,
    now: Instant,
  ) {
    this.request = request;
    this.#context = context;
    this.#roster = roster;
    this.#writer = writer;
    this.#streams = streams;
    this.#endAt = plusMs(now, context.options.leaveTimeoutMs);
    this.#patientUntil = plusMs(now, leavePatienceMs);
    this.#tryAt = now;
  }

  get tryAt(): Instant {
    return this.#tryAt;
  }
  get confirmed(): number {
    return this.#confirmed.size;
  }

  isOver(now: Instant): boolean {
    if (now >= this.#endAt || this.#confirmed.size >= this.#confirmationsPossible()) return true;
    if (now < this.#patientUntil) return false;
    return this.#confirmed.size > 0 || this.#absent.size >= this.#roster.table.reachable.size;
  }

  /** Sends pings that carry the `left` claim. Each ack proves that one more peer knows it. Repeated pings also go by stream, in case UDP is blocked. */
  sayGoodbye(now: Instant): void {
    const { options, random } = this.#context;
    const missing = this.#confirmationsPossible() - this.#confirmed.size;
    const isFirst = this.#asked.size === 0;
    const count = isFirst ? Math.max(missing, toldFirstMax) : missing;
    for (const id of this.#roster.table.reachable.pick(count, random, (peer) => !this.#confirmed.has(peer))) {
      const peer = this.#roster.known(id).member;
      const seq = random.uint32();
      this.#asked.set(seq, id);
      const goodbye = [this.#writer.ping(seq, id), this.#roster.claimBytes(this.#roster.self.member.id, now)];
      this.#writer.sendWithNews(peer.address, goodbye);
      if (!isFirst && options.streamProbes)
        this.#streams.open({ purpose: 'probe', to: peer.address, seq }, goodbye, now);
    }
    const retryAt = plusMs(now, isFirst ? Math.min(options.timeoutMs, leavePatienceMs / 2) : options.timeoutMs);
    this.#tryAt = sooner(this.#endAt, now < this.#patientUntil ? sooner(retryAt, this.#patientUntil) : retryAt);
  }

  acked(seq: number, by: NodeId): void {
    if (this.#asked.get(seq) === by) this.#confirmed.add(by);
  }

  streamFailed(seq: number, reason: string): void {
    const id = this.#asked.get(seq);
    if (id !== undefined && refusals.has(reason)) this.#absent.add(id);
  }

  #confirmationsPossible(): number {
    return Math.min(this.#context.options.leaveConfirmations, this.#roster.table.reachable.size);
  }
}
