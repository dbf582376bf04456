import { plusMs, type Instant, type NodeId, type Random } from '@engram/kernel';
import { isReachable } from './claims.js';
import { encodeMessage } from '../transport/codec.js';
import { isSameIdentity, type Member } from './member.js';
import type { OpenStreams } from '../transport/open-streams.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { FailedProbe } from './prober.js';
import type { SwimContext } from '../swim-context.js';
import type { VersionedMembers } from './versioned-members.js';

/** How a real and a simulated transport say that no process listens at an address. */
export const refusals: ReadonlySet<string> = new Set(['ECONNREFUSED', 'refused']);

/** A path that refuses half of all connections passes for a killed process in one check of 256. */
const refusalsNeeded = 8;

interface Check {
  readonly member: Member;
  readonly seq: number;
  /** When a stream is opened; undefined once it is. */
  connectAt: Instant | undefined;
  refused: number;
}

/**
 * Finds killed members while local health stretches the probes up to ninefold, as it does after a start. A slow node
 * cannot trust silence. It can trust a refused connection, because the kernel accepts connections for a slow or paused
 * process. So it checks one member per unstretched period, and concludes nothing without a refusal:
 *
 *     ping .. no ack -> stream -> refused -> more streams, ping-req .. all refused, no ack -> suspect
 *
 * A firewall refuses connections too. Once a process has answered after a refusal, its refusals count no more.
 */
export class RefusalCheck {
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #random: Random;
  readonly #refusers = new Map<NodeId, { readonly generation: number; hasAnswered: boolean }>();
  #check: Check | undefined;
  /** Undefined while this node is healthy. */
  #periodEndAt: Instant | undefined;
  #doubted: NodeId | undefined;
  #previous: NodeId | undefined;

  constructor(
    context: SwimContext,
    roster: VersionedMembers,
    writer: PacketWriter,
    streams: OpenStreams,
    random: Random,
  ) {
    this.#context = context;
    this.#roster = roster;
    this.#writer = writer;
    this.#streams = streams;
    this.#random = random;
  }

  get nextDeadline(): Instant | undefined {
    return this.#check?.connectAt ?? this.#periodEndAt;
  }

  /** Starts or stops the checks, as phase and local health require. */
  plan(now: Instant): void {
    const { health, options, phase } = this.#context;
    const isNeeded = this.#check !== undefined || (health.score > 0 && this.#roster.table.reachable.size > 0);
    if (isNeeded && phase === 'joined' && options.streamProbes) this.#periodEndAt ??= plusMs(now, options.timeoutMs);
    else this.#periodEndAt = this.#check = undefined;
  }

  /** Checks this member next. */
  prioritize(id: NodeId): void {
    this.#doubted = id;
  }

  /** Returns a member that has refused a connection and answered nobody. */
  due(now: Instant): FailedProbe | undefined {
    if ((this.nextDeadline ?? Infinity) > now) return undefined;
    const check = this.#check;
    if (check?.connectAt !== undefined) return void this.#connect(check, now);
    this.#begin(now);
    if (!check || check.refused < refusalsNeeded) return undefined;
    const member = this.#roster.get(check.member.id)?.member;
    // It may have restarted or refuted meanwhile.
    if (!member || !isReachable(member) || !isSameIdentity(member, check.member)) return undefined;
    return { id: member.id, since: plusMs(now, -this.#context.options.periodMs) };
  }

  acked(seq: number): void {
    if (this.#check?.seq !== seq) return;
    const refuser = this.#refusers.get(this.#check.member.id);
    if (refuser) refuser.hasAnswered = true;
    this.#check = undefined;
  }

  forget(id: NodeId): void {
    this.#refusers.delete(id);
  }

  streamFailed(seq: number, reason: string, now: Instant): void {
    if (this.#check?.seq !== seq || !refusals.has(reason)) return;
    if (++this.#check.refused > 1) return;
    const { id: target, generation } = this.#check.member;
    const refuser = this.#refusers.get(target);
    if (refuser?.generation === generation && refuser.hasAnswered) return;
    this.#refusers.set(target, { generation, hasAnswered: false });
    for (let opened = 1; opened < refusalsNeeded; opened++) this.#connect(this.#check, now);
    const relays = this.#roster.table.reachable.pick(
      this.#context.options.indirectProbes,
      this.#random,
      (id) => id !== target && this.#roster.known(id).member.state === 'alive',
    );
    for (const relay of relays)
      this.#writer.send(this.#roster.known(relay).member.address, [
        encodeMessage({ kind: 'ping-req', seq, relay, target }),
      ]);
  }

  #begin(now: Instant): void {
    const { health, options } = this.#context;
    this.#periodEndAt = plusMs(now, options.periodMs);
    this.#check = undefined;
    const id = health.score > 0 ? this.#next() : undefined;
    this.#previous = id;
    if (id === undefined) return;
    const { member } = this.#roster.known(id);
    const seq = this.#random.uint32();
    this.#check = { member, seq, connectAt: plusMs(now, options.timeoutMs), refused: 0 };
    this.#writer.send(member.address, [this.#writer.ping(seq, id)]);
  }

  #next(): NodeId | undefined {
    const { reachable } = this.#roster.table;
    const doubted = this.#doubted;
    this.#doubted = undefined;
    if (doubted !== undefined && reachable.has(doubted)) return doubted;
    return reachable.pick(1, this.#random, (id) => id !== this.#previous || reachable.size === 1)[0];
  }

  #connect(check: Check, now: Instant): void {
    const { member, seq } = check;
    check.connectAt = undefined;
    this.#streams.open({ purpose: 'probe', to: member.address, seq }, [this.#writer.ping(seq, member.id)], now);
    const { periodMs, timeoutMs } = this.#context.options;
    this.#periodEndAt = plusMs(now, periodMs - timeoutMs);
  }
}
