import { reconcileRanges, type RangeAnswer, type RangeRequest } from '@engram/gossip/ranges';
import { answerRange } from '@engram/gossip/internal/core';
import { EngramError, every, plusMs, type Clock, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { replicasOf } from '@engram/placement/internal/core';
import type { Position, SessionToken } from '@engram/replication/core';
import type { CallHandler, CallResult, CallSender } from '@engram/peers/internal/node';
import type { PeerLog } from '../transport/peer-links.js';
import type { DigestAt, KeyFingerprint, Primaries, ReplicaContents } from './replica-contents.js';

/** What a `ReplicaComparer` needs of its node. */
export interface ComparerParts {
  readonly self: NodeId;
  readonly contents: ReplicaContents;
  /** Adds a part of a snapshot to the state of this node. */
  merge(partition: number, part: Uint8Array): void;
  /** Undefined before the node belongs to a cluster. */
  map(): ClusterMap | undefined;
  /** Whether this node is the primary of a partition now. */
  leads(partition: number): boolean;
  /** Whether a node can be reached. */
  isAlive(node: NodeId): boolean;
  /** The end of the log of a partition. */
  position(partition: number): Position | undefined;
  /** The end of the log of this node. While it stays where it is, so do those of all partitions that this node is primary of. */
  logEnd(): number;
  /** Whether the local replica has applied the log up to a position. */
  hasApplied(token: SessionToken): boolean;
  /** Waits until it has. False if that takes longer than `waitMs`. */
  awaitPosition(token: SessionToken, waitMs: number): Promise<boolean>;
  /** Whether a follower has committed records that this node lacks, because it was promoted without a majority. @default none has */
  readonly isStoreAhead?: (partition: number, node: NodeId) => boolean;
  /** The same for the local replica and its primary. @default it has none */
  readonly isOwnStoreAhead?: (partition: number) => boolean;
  /** Hears that the local replica equals another one in this epoch, or that the primary has all its records. */
  readonly onEqual?: (partition: number, epoch: number) => void;
  /** The stream for requests to a node. Undefined if it cannot be reached. */
  senderTo(node: NodeId): CallSender | undefined;
  /** Why this node may accept no records provisionally. @default it may */
  readonly refusal?: () => EngramError | undefined;
  readonly clock: Clock;
  readonly log: PeerLog;
  /**
   * How often a primary looks for partitions to compare. One that is at rest and was equal is not compared again.
   * @default 5000
   */
  readonly everyMs?: number | undefined;
}

/** What a node knows about the replicas of the partitions that it is primary of. */
export interface ComparisonReport {
  /** How often this node has looked for replicas to compare since its start. At rest it does not look. */
  readonly rounds: number;
  /** Payload that this node has sent to and received from others for that, in bytes. */
  readonly bytes: number;
  /** How often a replica was found equal since the start of the node. */
  readonly equal: number;
  /** Records that a replica or this node lacked, or had with another content, since the start of the node. */
  readonly repaired: number;
  /** Replicas that differ at present. */
  readonly different: readonly { readonly partition: number; readonly node: NodeId }[];
  /** Partitions that this node is the acting primary of. Nobody compares the replicas of one that has none. */
  readonly leading: number;
  /** Replicas that were not compared yet since their node or this one was away, and 1 while this node verifies its disk. */
  readonly waiting: number;
  /** Nodes whose replicas could not be compared the last time, although the nodes are alive. */
  readonly failing: readonly NodeId[];
}

const methods = {
  digests: 'CompareDigests',
  records: 'CompareRecords',
  merge: 'MergeRecords',
  read: 'ReadRecords',
  append: 'AppendRecords',
  report: 'ReportComparisons',
} as const;

/** Replicas that were equal are compared again after this time all the same. */
const equalForMs = 600_000;
const answerMs = 5_000;
/** How long a follower waits until it has applied what its primary had. */
const applyMs = 2_000;
const digestsAtOnce = 256;
/** Four of the largest records fit into a message between nodes. */
const recordsAtOnce = 4;

/** A partition, with digests at some positions of its log. */
interface Candidate {
  readonly partition: number;
  readonly digests: readonly DigestAt[];
}

interface RecordsRequest extends RangeRequest {
  /** What the follower must have applied before it answers. */
  readonly token: SessionToken;
}

/**
 * Keeps the replicas of a partition equal where the log cannot: after a damaged record, a lost page, or a defect. A primary
 * compares digests with each follower at the same entry of the log. Where they differ, it compares the records and moves
 * only those that differ. The fingerprint trees of `@engram/gossip` would need RAM for each record, and report lag as divergence.
 *
 * ```text
 * the follower lacks it                        -> the primary sends it
 * the primary lacks it, or has another content -> it goes through the log, as a write does, so that every replica gets it
 * ```
 */
export class ReplicaComparer implements Primaries {
  readonly #parts: ComparerParts;
  readonly #stop: () => void;
  /** By node and partition, until when replicas that were equal are left alone while their log does not grow. */
  readonly #equal = new Map<NodeId, Map<number, { readonly seq: number; readonly until: Instant }>>();
  /** By node, the partitions that differed in the last round. A difference counts once it is seen twice. */
  readonly #different = new Map<NodeId, Set<number>>();
  /** Nodes that could not be compared with the last time. Each is logged once. */
  readonly #failing = new Set<NodeId>();
  /** What held when every replica was known to be equal, and until when. Until it changes, no partition is looked at. */
  #atRest: { readonly map: ClusterMap | undefined; readonly logEnd: number; readonly until: Instant } | undefined;
  #stats = { rounds: 0, bytes: 0, equal: 0, repaired: 0 };
  #round: Promise<void> | undefined;
  /** Set while this node reads its disk for a full comparison. */
  #verifying: Promise<void> | undefined;
  #closed = false;

  constructor(parts: ComparerParts) {
    this.#parts = parts;
    this.#stop = every(parts.clock, parts.everyMs ?? 5_000, () => this.#compareSoon());
  }

  /** What was compared, what differs, and what could not be compared. */
  report(): ComparisonReport {
    const different = [...this.#different].flatMap(([node, partitions]) =>
      [...partitions].map((partition) => ({ partition, node })),
    );
    const waiting = this.#followed().filter(({ partition, node }) => this.#equal.get(node)?.has(partition) !== true);
    const failing = [...this.#failing].filter((node) => this.#parts.isAlive(node));
    const { self, map, leads } = this.#parts;
    const leading = (map()?.table ?? []).filter(
      ({ primary }, partition) => primary === self && leads(partition),
    ).length;
    return {
      ...this.#stats,
      different,
      leading,
      waiting: waiting.length + Number(this.#verifying !== undefined),
      failing,
    };
  }

  /** The reports of all nodes. Undefined for those that do not answer. @param again Compares everything again first. */
  async reports(again: boolean): Promise<ReadonlyMap<NodeId, ComparisonReport | undefined>> {
    const nodes = this.#parts.map()?.roster.map(({ id }) => id) ?? [];
    const reports = nodes.map(async (node) => {
      const report =
        node === this.#parts.self ? this.#reported(again) : this.#ask(node, methods.report, jsonOf({ again }));
      return [node, await Promise.resolve(report as Promise<ComparisonReport>).catch(() => undefined)] as const;
    });
    return new Map(await Promise.all(reports));
  }

  // ── Records that no log has ──────────────────────────────────────────────────────────────────────────────────────

  get refusal(): EngramError | undefined {
    return this.#parts.refusal?.();
  }

  get partitionPolicy(): Primaries['partitionPolicy'] {
    return this.#parts.map()?.policies.partitionPolicy ?? 'majority';
  }

  canReach(partition: number): boolean {
    const primary = this.#parts.map()?.table[partition]?.primary;
    return primary === this.#parts.self
      ? this.#parts.leads(partition)
      : primary !== undefined && this.#parts.isAlive(primary);
  }

  async append(partition: number, part: Uint8Array): Promise<void> {
    const primary = this.#parts.map()?.table[partition]?.primary ?? this.#parts.self;
    if (primary === this.#parts.self) await this.#append(partition, part, primary);
    else await this.#call(primary, methods.append, withPartition(partition, part));
  }

  async #append(partition: number, part: Uint8Array, from: NodeId): Promise<void> {
    const { map, leads, contents } = this.#parts;
    // A node that was removed while it was cut off may still have writes of that time.
    const known = [...(map()?.roster ?? []), ...(map()?.removed ?? [])];
    if (!leads(partition) || !known.some(({ id }) => id === from))
      throw new EngramError('not_primary', `This node takes no records of partition ${partition} from ${from}.`);
    await contents.append(partition, part);
  }

  /** No primary compares a replica that has moved away. If only its store has some committed records, it hands over all of them. */
  async #handOverMoved(): Promise<void> {
    const { self, map, contents, isOwnStoreAhead, onEqual } = this.#parts;
    for (const [partition, placement] of (map()?.table ?? []).entries()) {
      if (replicasOf(placement).includes(self) || isOwnStoreAhead?.(partition) !== true) continue;
      try {
        for (let keys = contents.fingerprints(partition, '', recordsAtOnce).map(keyOf); keys.length > 0;) {
          await this.append(partition, contents.read(partition, keys));
          keys = contents.fingerprints(partition, keys.at(-1)!, recordsAtOnce).map(keyOf);
        }
        onEqual?.(partition, map()!.table[partition]!.epoch);
      } catch (error) {
        if (this.#closed) return;
        this.#parts.log.info(
          { partition, err: error },
          'the records of a moved replica could not be handed over; retrying',
        );
      }
    }
  }

  #reported(again: boolean): ComparisonReport {
    if (again) {
      this.#verifying ??= this.#parts.contents.verify?.().finally(() => (this.#verifying = undefined));
      this.#equal.clear();
      this.#atRest = undefined;
      this.#compareSoon();
    }
    return this.report();
  }

  /** Must be called when a node may have restarted: it can come back with other records. */
  forget(peer: NodeId): void {
    this.#equal.delete(peer);
    this.#atRest = undefined;
    this.#different.delete(peer);
    this.#failing.delete(peer);
  }

  /** Ends the comparison in progress before its next step. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#stop();
    await this.#round;
  }

  // ── Records that are damaged here ────────────────────────────────────────────────────────────────────────────────

  async fetch(partition: number, all: readonly string[], take: (part: Uint8Array) => number): Promise<void> {
    const { self, map, isAlive, position } = this.#parts;
    const [placement, at] = [map()?.table[partition], position(partition)];
    const peers = placement ? replicasOf(placement).filter((node) => node !== self && isAlive(node)) : [];
    for (const keys of inParts(all)) {
      let lacking = keys.length;
      // All are asked at once, so that one that hangs delays no read.
      const answers = peers.map(async (peer) => {
        const taken = take(await this.#call(peer, methods.read, jsonOf({ partition, keys, at })));
        this.#stats.repaired += taken;
        if ((lacking -= taken) > 0) throw new EngramError('unavailable', `Node ${peer} lacks some of the records.`);
      });
      await Promise.any(answers).catch(() => undefined);
    }
  }

  // ── Primary ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #compareSoon(): void {
    if (!this.#closed) this.#round ??= this.#compareAll().finally(() => (this.#round = undefined));
  }

  async #compareAll(): Promise<void> {
    await this.#handOverMoved();
    const { self, clock } = this.#parts;
    const [map, logEnd] = [this.#parts.map(), this.#parts.logEnd()];
    const before = this.#atRest;
    if (before?.map === map && before?.logEnd === logEnd && before.until > clock.now()) return;
    this.#stats.rounds += 1;
    const nodes = map?.roster.map(({ id }) => id) ?? [];
    for (const known of [...this.#equal.keys()]) if (!nodes.includes(known)) this.forget(known);
    for (const peer of nodes) {
      if (peer === self || !this.#parts.isAlive(peer)) continue;
      try {
        await this.#compareWith(peer);
        this.#failing.delete(peer);
      } catch (error) {
        if (this.#closed) return;
        // Also a node of another release, which may not know these requests.
        if (!this.#failing.has(peer))
          this.#parts.log.info({ peer, err: error }, 'replicas could not be compared with those of a node; retrying');
        this.#failing.add(peer);
      }
    }
    const until = this.#equalUntil(map);
    this.#atRest = until && { map, logEnd, until };
  }

  /** Until when all replicas count as equal. Undefined if one has to be compared before. */
  #equalUntil(map: ClusterMap | undefined): Instant | undefined {
    const { self, leads, position } = this.#parts;
    let until = Infinity;
    for (const [partition, { primary, followers }] of (map?.table ?? []).entries()) {
      if (primary !== self) continue;
      if (!leads(partition)) return undefined;
      for (const node of followers) {
        const known = this.#equal.get(node)?.get(partition);
        if (known === undefined || known.seq !== position(partition)?.seq) return undefined;
        until = Math.min(until, known.until);
      }
    }
    return until as Instant;
  }

  async #compareWith(peer: NodeId): Promise<void> {
    const candidates = this.#candidatesFor(peer);
    const different = new Set<number>();
    const before = this.#different.get(peer);
    this.#different.set(peer, different);
    for (let at = 0; at < candidates.length; at += digestsAtOnce) {
      const asked = candidates.slice(at, at + digestsAtOnce);
      const answers = await this.#ask<readonly (boolean | null)[]>(peer, methods.digests, jsonOf(asked));
      for (const [index, { partition, digests }] of asked.entries()) {
        if (answers[index] === true) {
          this.#leaveAlone(peer, partition, digests[0]!.seq);
          this.#stats.equal += 1;
          this.#parts.onEqual?.(partition, digests[0]!.epoch);
        }
        if (answers[index] === false && this.#parts.contents.hasUnsent?.(partition) !== true) different.add(partition);
      }
    }
    for (const partition of different) if (before?.has(partition)) await this.#repair(peer, partition);
  }

  #candidatesFor(peer: NodeId): readonly Candidate[] {
    const { contents, clock } = this.#parts;
    const equal = this.#equal.get(peer);
    return this.#followed().flatMap(({ partition, node }) => {
      if (node !== peer) return [];
      const digests = [...digestsOf(partition, this.#parts), ...contents.marks(partition).slice(-1)];
      const known = equal?.get(partition);
      const isKnown = known?.seq === digests[0]?.seq && (known?.until ?? 0) > clock.now();
      return digests.length === 0 || isKnown ? [] : [{ partition, digests }];
    });
  }

  /** The replicas of the partitions that this node is primary of. */
  #followed(): readonly { readonly partition: number; readonly node: NodeId }[] {
    const { self, map, leads } = this.#parts;
    return (map()?.table ?? []).flatMap(({ primary, followers }, partition) =>
      primary === self && leads(partition) ? followers.map((node) => ({ partition, node })) : [],
    );
  }

  #leaveAlone(peer: NodeId, partition: number, seq: number): void {
    const equal = this.#equal.get(peer) ?? new Map<number, { seq: number; until: Instant }>();
    equal.set(partition, { seq, until: plusMs(this.#parts.clock.now(), equalForMs) });
    this.#equal.set(peer, equal);
  }

  async #repair(peer: NodeId, partition: number): Promise<void> {
    const { contents, position } = this.#parts;
    const { sent, taken } = await reconcileRanges({
      list: (after, limit) => contents.fingerprints(partition, after, limit),
      ask: (range) => {
        const { epoch, seq } = position(partition)!;
        const request: RecordsRequest = { token: { partition, epoch, seq }, ...range };
        return this.#ask<RangeAnswer>(peer, methods.records, jsonOf(request));
      },
      send: (keys) => this.#send(peer, partition, keys),
      take: (keys) => this.#take(peer, partition, keys),
    });
    this.#stats.repaired += sent + taken;
    this.#different.get(peer)?.delete(partition);
    // A write may have made them equal meanwhile. Otherwise looking again would change nothing.
    if (sent + taken === 0) return this.#leaveAlone(peer, partition, this.#parts.position(partition)?.seq ?? 0);
    this.#parts.log.warn(
      { peer, partition, sent, taken },
      'a replica diverged from its primary, and was repaired; check the disks of both nodes',
    );
  }

  async #send(peer: NodeId, partition: number, all: readonly string[]): Promise<void> {
    const { contents } = this.#parts;
    const isMutable = (key: string): boolean => contents.isMutable?.(key) === true;
    // A follower that is ahead has removed such a record.
    if (this.#parts.isStoreAhead?.(partition, peer) === true) await this.#take(peer, partition, all.filter(isMutable));
    else
      for (const keys of inParts(all.filter(isMutable)))
        await this.#append(partition, contents.read(partition, keys), this.#parts.self);
    for (const keys of inParts(all.filter((key) => !isMutable(key))))
      await this.#call(peer, methods.merge, withPartition(partition, contents.read(partition, keys)));
  }

  async #take(peer: NodeId, partition: number, all: readonly string[]): Promise<void> {
    const { contents, isStoreAhead } = this.#parts;
    for (const keys of inParts(all)) {
      const part = await this.#call(peer, methods.read, jsonOf({ partition, keys }));
      await contents.append(partition, part, isStoreAhead?.(partition, peer));
    }
  }

  async #ask<Answer>(peer: NodeId, method: string, request: Buffer): Promise<Answer> {
    return JSON.parse(Buffer.from(await this.#call(peer, method, request)).toString()) as Answer;
  }

  async #call(peer: NodeId, method: string, request: Buffer): Promise<Uint8Array> {
    const sender = this.#closed ? undefined : this.#parts.senderTo(peer);
    if (sender === undefined) throw new EngramError('unavailable', `Node ${peer} cannot be reached.`);
    this.#stats.bytes += request.length;
    const outcome = await sender.call({ method, request, metadata: new Map(), timeoutMs: answerMs });
    if (outcome.kind === 'answered') {
      this.#stats.bytes += outcome.response.length;
      return outcome.response;
    }
    throw outcome.kind === 'refused'
      ? outcome.error
      : new EngramError('unavailable', `Node ${peer} did not respond: ${outcome.kind}.`);
  }

  // ── Follower ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Answers the requests of primaries, and leaves all others to `answer`. */
  answering(answer: CallHandler): CallHandler {
    const own: ReadonlySet<string> = new Set(Object.values(methods));
    const answerOwn: CallHandler = async (method, request, call) => {
      try {
        const response = await this.#answer(method, request, call.getPeer() as NodeId);
        return { outcome: 'answered', response, metadata: undefined } satisfies CallResult;
      } catch (error) {
        return { outcome: 'failed', error, context: { node: this.#parts.self } };
      }
    };
    return (method, request, call) => (own.has(method) ? answerOwn : answer)(method, request, call);
  }

  async #answer(method: string, request: Buffer, from: NodeId): Promise<Buffer> {
    const { contents } = this.#parts;
    if (method === methods.merge || method === methods.append) {
      const partition = request.length >= 4 ? request.readUInt32LE(0) : -1;
      if (method === methods.append) await this.#append(partition, request.subarray(4), from);
      else {
        this.#checkPrimary(partition, from);
        this.#parts.merge(partition, request.subarray(4));
      }
      return Buffer.alloc(0);
    }
    const asked = JSON.parse(request.toString()) as unknown;
    if (method === methods.report) return jsonOf(this.#reported((asked as { again?: boolean }).again === true));
    if (method === methods.digests)
      return jsonOf((asked as readonly Candidate[]).map((candidate) => this.#isEqual(candidate, from)));
    if (method === methods.read) {
      const { partition, keys, at } = asked as { partition: number; keys: readonly string[]; at?: Position };
      this.#checkReplicas(partition, from);
      // A deposed primary can have another memory under the same id, until it has caught up.
      if (at !== undefined) await this.#catchUp({ partition, epoch: at.epoch, seq: at.seq });
      return Buffer.from(contents.read(partition, keys.slice(0, recordsAtOnce)));
    }
    return jsonOf(await this.#compareRange(asked as RecordsRequest, from));
  }

  /** Null if this node cannot tell, because it has no digest for any of these positions, or has records that no log has yet. */
  #isEqual({ partition, digests }: Candidate, from: NodeId): boolean | null {
    this.#checkPrimary(partition, from);
    const own = [...digestsOf(partition, this.#parts), ...this.#parts.contents.marks(partition)];
    for (const { epoch, seq, digest } of digests) {
      const same = own.find((each) => each.epoch === epoch && each.seq === seq);
      if (same === undefined) continue;
      if (same.digest !== digest) return this.#parts.contents.hasUnsent?.(partition) === true ? null : false;
      this.#parts.onEqual?.(partition, epoch);
      return true;
    }
    return null;
  }

  async #compareRange({ token, ...range }: RecordsRequest, from: NodeId): Promise<RangeAnswer> {
    const { partition } = token;
    this.#checkPrimary(partition, from);
    await this.#catchUp(token);
    return answerRange((after, limit) => this.#parts.contents.fingerprints(partition, after, limit), range);
  }

  async #catchUp(token: SessionToken): Promise<void> {
    if (!(await this.#parts.awaitPosition(token, applyMs)))
      throw new EngramError('unavailable', `The replica of partition ${token.partition} is behind.`);
  }

  #checkReplicas(partition: number, from: NodeId): void {
    const placement = this.#parts.map()?.table[partition];
    if (!placement || ![from, this.#parts.self].every((node) => replicasOf(placement).includes(node)))
      throw new EngramError('precondition_failed', `Node ${from} and this one do not share partition ${partition}.`);
  }

  #checkPrimary(partition: number, from: NodeId): void {
    const placement = this.#parts.map()?.table[partition];
    if (placement?.primary !== from || !placement.followers.includes(this.#parts.self))
      throw new EngramError('precondition_failed', `Node ${from} is not the primary of a replica on this node.`);
  }
}

/** The digest of a partition at the end of its log. Empty while entries wait to be applied. */
function digestsOf(
  partition: number,
  { position, hasApplied, contents }: Pick<ComparerParts, 'position' | 'hasApplied' | 'contents'>,
): readonly DigestAt[] {
  const end = position(partition);
  if (end === undefined || !hasApplied({ partition, epoch: end.epoch, seq: end.seq })) return [];
  return [{ epoch: end.epoch, seq: end.seq, digest: contents.digest(partition) }];
}

const keyOf = ({ key }: KeyFingerprint): string => key;

function inParts(keys: readonly string[]): readonly (readonly string[])[] {
  return Array.from({ length: Math.ceil(keys.length / recordsAtOnce) }, (_, part) =>
    keys.slice(part * recordsAtOnce, (part + 1) * recordsAtOnce),
  );
}

function withPartition(partition: number, part: Uint8Array): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt32LE(partition);
  return Buffer.concat([header, part]);
}

function jsonOf(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}
