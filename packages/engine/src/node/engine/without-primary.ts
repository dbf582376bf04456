import type { ClusterDriver, Primaries } from '@engram/cluster/internal/node';
import { EngramError, nowMs, type Clock, type MemoryId, type SpaceId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import type { LoggedOperation, Memory, MemoryDraft, MemoryStore, StoreOperation } from '@engram/memory';
import { spaceOfOperation } from '@engram/memory/internal/node';
import { otherIdsOf } from '../erasure/other-attempts.js';
import { exchangesAmong } from '../erasure/quoting-exchanges.js';
import type { RecentDeletions } from '../erasure/recent-deletions.js';
import { HandOver } from '../provisional/hand-over.js';
import type { HeardListings } from '../provisional/heard-listings.js';
import type { LeavingMark } from '../provisional/leaving-mark.js';
import { ProvisionalCluster } from '../provisional/provisional-cluster.js';
import type { SpaceTerms } from '../provisional/space-terms.js';
import type { UnloggedStores } from '../provisional/unlogged-stores.js';
import type { AckLevel, Durability, ForgetResult, EngineLog, StoreResult, WriteOptions } from './engine-types.js';
import { idempotencyMs } from './idempotency-key.js';
import { idLock, type KeyLocks } from './key-locks.js';
import { PendingWrites } from './pending-writes.js';
import type { ProvisionalWrites } from './provisional-writes.js';
import { deletedMeanwhile, indeterminate, needsPrimary } from './refusals.js';
import { newWrite, type StorePlan, type Write } from './store-planner.js';
import type { UnconfirmedWrites } from './unconfirmed-writes.js';

/** What a `WithoutPrimary` works with. */
export interface WithoutPrimaryParts {
  readonly store: MemoryStore;
  readonly writes: ProvisionalWrites;
  readonly locks: KeyLocks;
  readonly partitionOf: (space: SpaceId) => number;
  readonly primaries: Primaries;
  /** The level that a write would have had. */
  readonly defaultLevel: () => AckLevel;
  /** Decides about a store as the primary would, from what this node has. @throws EngramError as `Engine.store` */
  readonly plan: (
    draft: MemoryDraft,
    idempotencyKey: string | undefined,
    terms?: SpaceTerms,
    retryAgeMs?: () => number,
  ) => StorePlan;
  /** @internal */
  readonly deletions?: Pick<RecentDeletions, 'ageOf' | 'note'>;
  /** A provisional write has reached its level, even if the same write in the log has not. */
  readonly unconfirmed: Pick<UnconfirmedWrites, 'hides' | 'show'>;
  /** Whether the log has a store of this id that no quorum is known to have. @internal */
  readonly isInLogTail?: (space: SpaceId, id: MemoryId) => Promise<boolean>;
  /** @throws EngramError while this node takes no writes at all */
  readonly checkOpen: () => void;
  readonly wallClockMs: () => number;
  readonly clock: Clock;
  readonly log: EngineLog | undefined;
}

/**
 * Takes writes while no primary can be reached, for spaces with the policy `available`. They are visible on this node at
 * once. As soon as their primary can be reached, it appends them to its log. A write that it receives twice changes nothing,
 * so a lost answer does no harm. A node without a replica of the space keeps a write in its store only until then.
 */
export class WithoutPrimary {
  readonly #parts: WithoutPrimaryParts;
  readonly #pending = new PendingWrites();
  readonly #handOver: HandOver;
  /** Undefined for an engine that was opened without a node around it. It takes writes only for its own spaces. */
  #cluster: ProvisionalCluster | undefined;
  #leaving: LeavingMark | undefined;

  /** @internal */
  constructor(parts: WithoutPrimaryParts) {
    this.#parts = parts;
    this.#handOver = new HandOver(parts, () => this.#cluster);
    this.#handOver.planRound();
  }

  /** Begins to exchange the terms of spaces with the other nodes. @internal */
  join(driver: ClusterDriver, heard: HeardListings, leaving?: LeavingMark): void {
    this.#leaving = leaving;
    const { store, clock, deletions } = this.#parts;
    const own = {
      spacesOf: (partition: number) => [
        ...new Set([...store.spaceDirectory.spacesOf(partition), ...store.deletedSpaces.spacesOf(partition)]),
      ],
      termsOf: (space: SpaceId) => this.#ownTermsOf(space),
    };
    this.#cluster = new ProvisionalCluster({ driver, own, heard, clock, deletions, waiting: () => this.waiting });
  }

  /** What this node knows of the others. @internal */
  get cluster(): ProvisionalCluster | undefined {
    return this.#cluster;
  }

  /** @internal */
  get unlogged(): UnloggedStores {
    return this.#handOver.unlogged;
  }

  /** Must be called with the entries that the store has applied. @internal */
  applied(entries: readonly LoggedOperation[]): void {
    for (const entry of entries) {
      const { partition, operation } = entry;
      if (operation !== undefined) this.unlogged.applied(operation, entry);
      if (operation === undefined || operation.kind === 'forget') continue;
      if (operation.kind !== 'store' || operation.memory.embedding !== undefined)
        this.#cluster?.changed(partition, spaceOfOperation(operation));
    }
  }

  /** Number of writes that wait for their primary. */
  get waiting(): number {
    return this.#parts.writes.count;
  }

  /** Whether writes to a space wait for their primary, which does not know them yet. */
  isWaiting(space: SpaceId): boolean {
    return this.#parts.writes.count > 0 && this.#parts.writes.has(space);
  }

  /** The same for a partition, or for any. A decommissioned node also waits until its disk says so. @internal */
  hasUnsent(partition: number | undefined): boolean {
    if (partition === undefined) return this.outstandingIn(undefined) > 0 || this.#leaving?.isOwed === true;
    return this.#parts.store.spaceDirectory.spacesOf(partition).some((space) => this.outstandingIn(space) > 0);
  }

  /** Whether a write to one memory waits for its primary. @internal */
  hasWaitingWrite(space: SpaceId, id: MemoryId): boolean {
    return this.#parts.writes.get(space, id) !== undefined;
  }

  /** Whether the store has forgotten memories of a space that the other replicas still have. @internal */
  hasWaitingForgets(space: SpaceId): boolean {
    return this.#parts.writes.hasForgetsIn(space);
  }

  /** Number of the writes to one space, or to all, that wait for their primary or still for the disk. @internal */
  outstandingIn(space: SpaceId | undefined): number {
    const { writes } = this.#parts;
    return (space === undefined ? writes.count : writes.countOf(space)) + this.#pending.of(space).length;
  }

  /** Whether this node may take writes of a space. */
  accepts(space: SpaceId): boolean {
    return this.#refusal === undefined && this.isAvailable(space);
  }

  /** Whether a space is known to have the policy `available`. @internal */
  isAvailable(space: SpaceId): boolean {
    const terms = this.#termsOf(space);
    const ofCluster = this.#cluster?.policy ?? this.#parts.primaries.partitionPolicy;
    return terms !== undefined && (terms.policy ?? ofCluster) === 'available';
  }

  /** Whether this node is the primary of a space, and a write would only wait for replicas that are gone. @internal */
  leadsInVain(space: SpaceId): boolean {
    const { store, partitionOf, defaultLevel } = this.#parts;
    return this.#cluster?.leadsInVain(partitionOf(space), store.space(space)?.policy.ack ?? defaultLevel()) === true;
  }

  /** Why this node takes no provisional write at all. Undefined if it takes those of the spaces that allow it. @internal */
  get obstacle(): string | undefined {
    const { writes, store } = this.#parts;
    const status = store.status();
    if (status.state !== 'ok') return `the node cannot store anything now: ${status.reason}`;
    return this.#refusal?.message ?? (writes.isFull ? 'the node has no room for more provisional writes' : undefined);
  }

  /** @throws EngramError as `Engine.store`, and `unavailable` if the policy of the space does not allow it */
  store(draft: MemoryDraft, options: WriteOptions = {}): Promise<StoreResult> {
    return this.#pending.track(draft.space, this.#store(draft, options));
  }

  async #store(draft: MemoryDraft, { idempotencyKey, retryAgeMs }: WriteOptions): Promise<StoreResult> {
    this.#check(draft.space);
    this.#handOver.followDeletions(draft.space, this.#termsOf(draft.space)?.generation ?? 0);
    const generation = this.#parts.store.generationOf(draft.space);
    const beganMs = nowMs(this.#parts.clock) - (retryAgeMs?.() ?? 0);
    for (;;) {
      if (generation !== this.#parts.store.generationOf(draft.space)) throw deletedMeanwhile(draft.space);
      const planned = this.#parts.plan(draft, idempotencyKey, this.#termsOf(draft.space) ?? {}, retryAgeMs);
      if (planned.kind === 'wait') {
        await planned.until;
        continue;
      }
      assert(planned.kind === 'append', 'a replicated store is never settled without the log');
      const { write, outcome } = planned;
      assert(write.operation.kind === 'store', 'only a store yields a memory');
      const { memory, idempotency } = write.operation;
      // Any other store counts as new, because the space may have been deleted since this node has heard of it.
      const isRepeated =
        idempotency !== undefined &&
        this.#parts.store.findIdempotencyRecord(idempotency.key, idempotency.expiresAtMs - idempotencyMs) !== undefined;
      // The log has a memory that is in the store and does not wait for its primary.
      const isKnown =
        isRepeated &&
        outcome === 'already-stored' &&
        !this.#parts.unconfirmed.hides(memory.space, memory.id) &&
        this.#parts.writes.get(memory.space, memory.id) === undefined;
      if (isKnown) return { outcome, memory, durability: this.#durability() };
      return { outcome, memory, durability: await this.#keep(write, isRepeated ? undefined : beganMs) };
    }
  }

  /**
   * A memory that no quorum is known to have gets a version tombstone. Others may have stored another memory under its id, which the
   * caller has never seen. And removing the local copy is not enough: another attempt of its store may be in a log, or at another node.
   *
   * @throws EngramError as `Engine.forget`, and `unavailable` if the policy of the space does not allow it
   */
  forget(space: SpaceId, id: MemoryId): Promise<ForgetResult> {
    return this.#pending.track(space, this.#forget(space, id));
  }

  async #forget(space: SpaceId, id: MemoryId): Promise<ForgetResult> {
    const { store, locks, checkOpen, isInLogTail, wallClockMs } = this.#parts;
    this.#check(space);
    checkOpen();
    const isInTail = this.#waitingStore(space, id) !== undefined || (await isInLogTail?.(space, id).catch(() => true));
    for (let pending = locks.whenReleased(idLock(id)); pending; pending = locks.whenReleased(idLock(id))) await pending;
    const found = store.lookup(space, id);
    // Another replica may have a memory that this one lacks, so only a known id can be forgotten here.
    if (found.kind === 'absent') throw needsPrimary(space, 'an id that is unknown here');
    const waiting = this.#waitingStore(space, id);
    const version = found.kind === 'memory' ? store.versionTombstones.idOf(found.memory) : undefined;
    // If the log has put another memory in the place of the one that waits, this node knows both, and forgets both.
    const isUnconfirmed = waiting
      ? store.versionTombstones.idOf(waiting.memory) === version
      : isInTail || this.#parts.unconfirmed.hides(space, id);
    const forget = { kind: 'forget', space, id: (isUnconfirmed && version) || id, atMs: wallClockMs() } as const;
    // The store is not handed over, so the forget carries its key.
    const key = waiting?.idempotency && { idempotency: waiting.idempotency };
    const write = newWrite(store, { ...forget, ...key }, [idLock(id)]);
    const otherIds = otherIdsOf(store, space, id, true);
    const others = otherIds.map((other) => newWrite(store, { ...forget, id: other }, []));
    // In a later generation, the id may belong to another memory.
    const durability = await this.#keep(write, forget.id === id ? undefined : nowMs(this.#parts.clock));
    // If the store cannot be taken back, it is handed over, and its tombstone keeps it out.
    if (waiting) await this.#handOver.remove([waiting]).catch(() => undefined);
    // The forget has taken effect, even if no room is left for these.
    for (const other of others) await this.#keep(other, undefined).catch(() => undefined);
    return { durability, ...exchangesAmong(otherIds) };
  }

  #waitingStore(space: SpaceId, id: MemoryId): StoreOperation | undefined {
    const { store, writes } = this.#parts;
    const waiting = writes.get(space, id);
    const isPresent = (waiting?.generation ?? 0) === store.generationOf(space);
    return waiting?.kind === 'store' && isPresent ? waiting : undefined;
  }

  /** Begins to hand over what waits, without the usual pause. @internal */
  hurry(): void {
    this.#handOver.hurry();
  }

  /** Resolves when the files of provisional writes have no text. @throws EngramError while writes wait @internal */
  purge(): Promise<void> {
    return this.#parts.writes.purge();
  }

  /** Ends the hand-over in progress after its present step. What is left stays on disk until the next start. */
  async close(): Promise<void> {
    await Promise.all([this.#handOver.close(), this.#cluster?.close()]);
    await this.#parts.writes.close();
  }

  get #refusal(): EngramError | undefined {
    return this.#parts.primaries.refusal ?? this.#leaving?.refusal;
  }

  #termsOf(space: SpaceId): SpaceTerms | undefined {
    return this.#cluster ? this.#cluster.termsOf(this.#parts.partitionOf(space), space) : this.#ownTermsOf(space);
  }

  #ownTermsOf(space: SpaceId): SpaceTerms {
    const summary = this.#parts.store.space(space);
    const generation = this.#parts.store.deletedSpaces.get(space)?.generation;
    return { policy: summary?.policy.partitionPolicy, dimension: summary?.dimension, generation };
  }

  #check(space: SpaceId): void {
    const refusal = this.#refusal;
    if (refusal !== undefined) throw refusal;
    if (!this.accepts(space)) throw needsPrimary(space, 'its policy `majority`');
    const status = this.#parts.store.status();
    if (status.state !== 'ok')
      throw new EngramError('unavailable', `This node cannot store anything now: ${status.reason}.`);
  }

  /** @param beganMs Given for a write that also applies if its space was deleted before that moment. */
  async #keep({ operation, locks }: Write, beganMs: number | undefined): Promise<Durability> {
    assert(operation.kind === 'store' || operation.kind === 'forget', 'only memories are written provisionally');
    const { store, writes } = this.#parts;
    const release = this.#parts.locks.acquire(locks);
    try {
      await writes.add(operation);
      if (beganMs !== undefined) this.#handOver.ages.note(operation, nowMs(this.#parts.clock) - beganMs);
      else if (operation.kind === 'forget') this.#handOver.ages.delete(operation);
      this.#handOver.planRound();
      if (operation.kind === 'store') this.#noteIfNew(operation.memory);
      store.merge([operation]);
      this.#parts.unconfirmed.show(operation);
      await store.flush().catch((error: EngramError) => {
        throw indeterminate(error, waitsAnyway);
      });
      return this.#durability();
    } finally {
      release();
    }
  }

  #noteIfNew({ space, id }: Memory): void {
    if (this.#parts.store.lookup(space, id).kind === 'absent') this.unlogged.add(space, id);
  }

  #durability(): Durability {
    return { requested: this.#parts.defaultLevel(), reached: 'provisional', copies: 1 };
  }
}

/** After an error of the store, when the write is already in the file of those that wait for their primary. */
const waitsAnyway =
  'The write still waits for its primary. Make room on the disk of this node, and send it again with the same id to be sure.';
