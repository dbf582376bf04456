import { EngramError, type HybridClock, type MemoryId, type SpaceId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import type { Conflict, Memory, MemoryDraft, MemoryStore, Operation, SpacePolicy } from '@engram/memory';
import { isSlot, spaceOfOperation } from '@engram/memory/internal/node';
import type { AcknowledgementGate } from '../backup/index.js';
import { checkRestorable } from '../backup/backup-source.js';
import { isIntent, withoutEffect } from '../erasure/deletion-intent.js';
import { deletionFormat, checkFormat } from '../erasure/erasure.js';
import { otherIdsOf } from '../erasure/other-attempts.js';
import { exchangesAmong, exchangesQuoting, missedExchanges } from '../erasure/quoting-exchanges.js';
import type { UnfinishedDeletions } from '../erasure/unfinished-deletions.js';
import type { KeyPlanner } from '../keyed/key-planner.js';
import { hasKey, keyedFormat, versionIn, writesKey } from '../keyed/keyed-writes.js';
import type { SpaceTerms } from '../provisional/space-terms.js';
import { BatchParts, oncePerSpace } from './batch-parts.js';
import type { CommitLog, LogWrite } from './commit-log.js';
import { noConflict, operationsOf, type Resolution } from './conflict-resolution.js';
import type {
  AckLevel,
  BatchResult,
  Durability,
  ForgetResult,
  EngineLog,
  StoreResult,
  WriteOptions,
} from './engine-types.js';
import { checkLifetime, type ExpiryReason } from './expiry.js';
import { itemKey } from './idempotency-key.js';
import { idLock, type KeyLocks, lockOf, policyLock } from './key-locks.js';
import type { MemoryState } from './memory-state.js';
import { PendingWrites } from './pending-writes.js';
import { conditionWithoutPut, deletedMeanwhile, memoryNotFound, refusal, spaceNotFound } from './refusals.js';
import { lastingLevel, levelOfPolicy, levelOfPolicyChange } from './policy-level.js';
import { checkNotProvisional, isProvisional } from './provisional-primary.js';
import type { Repairs } from './repairs.js';
import { damagedUnder, lockAndReview, type ReviewedOperations } from './review.js';
import type { SpacePartitions } from './space-partitions.js';
import type { UnconfirmedWrites } from './unconfirmed-writes.js';
import { newWrite, type StorePlanner, writeOf, type StorePlan, type Write } from './store-planner.js';
import { atOnce, type WritePace } from './write-pace.js';

/** What a `WritePath` works with. */
export interface WritePathParts {
  readonly store: MemoryStore;
  readonly locks: KeyLocks;
  readonly partitions: SpacePartitions;
  readonly planner: StorePlanner;
  readonly keyPlanner: KeyPlanner;
  readonly state: MemoryState;
  readonly unconfirmed: UnconfirmedWrites;
  readonly deletions: Pick<UnfinishedDeletions, 'check'>;
  readonly repairs: Pick<Repairs, 'repair'>;
  readonly acknowledgements: AcknowledgementGate;
  readonly clock: HybridClock;
  readonly logger: EngineLog | undefined;
  commitLog(): CommitLog;
  /** Throws the reason for which the node takes no write now. */
  checkOpen(): void;
  /** Hears of a space that has received memories with a time in the past. */
  backdated(space: SpaceId): void;
  /** Whether readers are kept from writes that have not reached their level. */
  hidesWrites(): boolean;
  wallClockMs(): number;
  /** See `GuardedClock.firstComparison`. */
  firstClockComparison(): Promise<void> | undefined;
}

/** An item of a batch that is about to be appended. */
interface AcceptedItem {
  readonly index: number;
  /** The same for all items of a space. */
  readonly level: AckLevel;
  readonly outcome: 'stored' | 'already-stored';
}

/** Takes each write of an `Engine` from its checks and locks to the commit log, and waits for its ack level. */
export class WritePath {
  /** The stores that had to wait for another write. */
  readonly waitingStores = new PendingWrites();
  readonly #parts: WritePathParts;
  readonly #store: MemoryStore;
  readonly #locks: KeyLocks;
  readonly #partitions: SpacePartitions;

  constructor(parts: WritePathParts) {
    this.#parts = parts;
    this.#store = parts.store;
    this.#locks = parts.locks;
    this.#partitions = parts.partitions;
  }

  get #commitLog(): CommitLog {
    return this.#parts.commitLog();
  }

  /** @param generation That of the space when the write began to wait for another one. */
  async store(draft: MemoryDraft, options: WriteOptions = {}, generation?: number): Promise<StoreResult> {
    const level = this.levelOf(draft.space, options.ack);
    for (;;) {
      // Its caller may have given up long ago, and deleted the space since.
      if (generation !== undefined && generation !== this.#generationOf(draft.space))
        throw deletedMeanwhile(draft.space);
      const until = this.#parts.firstClockComparison();
      const prepared: StorePlan = until
        ? { kind: 'wait', until }
        : this.#planStore(draft, options.idempotencyKey, options);
      switch (prepared.kind) {
        case 'settled':
          return {
            outcome: 'already-stored',
            memory: prepared.memory,
            durability: await this.confirm(draft.space, hasKey(draft) ? lastingLevel(this.#commitLog, level) : level),
          };
        case 'wait':
          if (generation === undefined)
            return this.waitingStores.track(draft.space, this.store(draft, options, this.#generationOf(draft.space)));
          await prepared.until;
          break;
        case 'append': {
          const { release } = this.#locks.newSet().take(prepared.write);
          const durability = await this.commit([prepared.write], level, release, options);
          return { outcome: prepared.outcome, memory: storedBy(prepared.write), durability };
        }
      }
    }
  }

  /** @param generations By item, as for `store`. */
  async storeBatch(
    drafts: readonly MemoryDraft[],
    options: WriteOptions = {},
    generations?: readonly number[],
  ): Promise<readonly BatchResult[]> {
    const until = this.#parts.firstClockComparison();
    if (until) return this.#storeBatchAfter(until, drafts, options);
    if (options.ack !== undefined) this.#commitLog.checkLevel(options.ack);
    const results = new Array<BatchResult>(drafts.length);
    const accepted = new BatchParts<AcceptedItem>(this.#locks);
    const later: (readonly [index: number, generation: number])[] = [];
    const levelOf = oncePerSpace((space) => this.levelOf(space, options.ack));
    for (const [index, draft] of drafts.entries()) {
      try {
        if (generations && generations[index] !== this.#generationOf(draft.space)) throw deletedMeanwhile(draft.space);
        const level = levelOf(draft.space);
        const prepared = this.#planStore(draft, itemKey(options, index), options);
        if (prepared.kind === 'append') accepted.add(prepared.write, { index, level, outcome: prepared.outcome });
        // Items that are stored already, and items that must wait, are handled one by one below.
        else later.push([index, this.#generationOf(draft.space)]);
      } catch (error) {
        results[index] = refusal(error);
      }
    }
    let done: Promise<unknown> = Promise.all(
      accepted.all.map(async ({ writes, items, locks }) => {
        const settled = await this.commit(writes, items[0]!.level, locks.release, options).catch(refusal);
        items.forEach(({ index, outcome }, at) => {
          results[index] =
            'outcome' in settled ? settled : { outcome, memory: storedBy(writes[at]!), durability: settled };
        });
      }),
    );
    // An item whose id or key is being written, by this batch or another request, is decided after that write.
    for (const [index, generation] of later) {
      const idempotencyKey = itemKey(options, index);
      const [draft, ofItem] = [drafts[index]!, idempotencyKey === undefined ? options : { ...options, idempotencyKey }];
      const decide = async (): Promise<void> => {
        results[index] = await this.store(draft, ofItem, generation).catch(refusal);
      };
      done = this.waitingStores.track(draft.space, done.then(decide));
    }
    await done;
    return results;
  }

  #storeBatchAfter(
    until: Promise<void>,
    drafts: readonly MemoryDraft[],
    options: WriteOptions,
  ): Promise<readonly BatchResult[]> {
    const spaces = drafts.map(({ space }) => space);
    const generations = spaces.map((space) => this.#generationOf(space));
    let done = until.then(() => this.storeBatch(drafts, options, generations));
    for (const space of new Set(spaces)) done = this.waitingStores.track(space, done);
    return done;
  }

  async forget(space: SpaceId, id: MemoryId, options: WriteOptions = {}): Promise<ForgetResult> {
    const level = this.levelOf(space, options.ack);
    if (isSlot(id)) return this.#forgetKey(space, id, lastingLevel(this.#commitLog, level), options);
    for (;;) {
      this.#parts.checkOpen();
      const ids = [...otherIdsOf(this.#store, space, id), id];
      const locks = ids.map(idLock);
      const pending = this.#locks.firstHeld(locks);
      if (pending) {
        await pending;
        continue;
      }
      this.#commitLog.checkWritable(this.#partitions.of(space));
      if (!this.#store.space(space)) throw spaceNotFound(space);
      const found = this.#store.lookup(space, id);
      if (found.kind === 'forgotten' && ids.length === 1 && !this.#commitLog.isReplicated)
        return { durability: await this.confirm(space, level) };
      if (found.kind === 'absent') throw memoryNotFound(space, id);
      // The log of the partition may lack a tombstone that this store has, so it is appended again, like a repeated
      // store.
      const atMs = found.kind === 'forgotten' ? found.atMs : this.#parts.wallClockMs();
      const writes = ids.map((id) => newWrite(this.#store, { kind: 'forget', space, id, atMs }, []));
      const durability = await this.commit(writes, level, this.#locks.acquire(locks), options);
      return { durability, ...exchangesAmong(ids.slice(0, -1)) };
    }
  }

  async #forgetKey(space: SpaceId, slot: MemoryId, level: AckLevel, options: WriteOptions): Promise<ForgetResult> {
    for (;;) {
      this.#parts.checkOpen();
      const plan = this.#parts.keyPlanner.forget(space, slot, options);
      if (plan === undefined) return { durability: await this.confirm(space, level) };
      if (!('operation' in plan)) {
        await plan.until;
        continue;
      }
      const ids = exchangesQuoting(this.#store, space, slot);
      const exchanges = ids.map((id) =>
        newWrite(this.#store, { kind: 'forget', space, id, atMs: this.#parts.wallClockMs() }, [idLock(id)]),
      );
      const writes = [...exchanges, plan];
      const locks = writes.flatMap((write) => write.locks);
      const pending = this.#locks.firstHeld(locks);
      if (pending) {
        await pending;
        continue;
      }
      const durability = await this.commit(writes, level, this.#locks.acquire(locks), options);
      return { durability, ...exchangesAmong(ids) };
    }
  }

  /**
   * One step of an expiry. It checks the reason under the lock of the policy, so no change of the policy and no deletion comes
   * between the check and the forgets in the log.
   *
   * @returns how many memories were forgotten, or undefined if the reason does not hold
   */
  async expire(space: SpaceId, ids: readonly MemoryId[], reason: ExpiryReason): Promise<number | undefined> {
    const [store, log, partition] = [this.#store, this.#commitLog, this.#partitions.of(space)];
    const level = lastingLevel(log, 'local');
    const locks = [policyLock(space), ...ids.map(idLock)];
    for (let pending = this.#locks.firstHeld(locks); pending; pending = this.#locks.firstHeld(locks)) await pending;
    const release = this.#locks.acquire(locks);
    const holds = (): boolean => {
      this.#parts.checkOpen();
      log.checkWritable(partition);
      return (
        // The store shows diverged entries, which the log lacks.
        log.progress?.(partition)?.hasDiverged !== true &&
        this.#generationOf(space) === reason.generation &&
        !isProvisional(log, partition) &&
        (reason.ttlMs === undefined || store.lifetimes.get(space) === reason.ttlMs)
      );
    };
    try {
      if (!holds()) return undefined;
      // The memories and the policy may stem from writes that have failed so far.
      await log.confirm(partition, level);
      if (log.isReplicated && reason.ttlMs !== undefined && holds()) {
        // A forget cannot be taken back, so a primary that may be cut off first writes the policy that it acts on.
        const { policy } = store.space(space)!;
        await this.commit([newWrite(store, { kind: 'set-space-policy', space, policy }, [])], level, () => {});
      }
      if (!holds()) return undefined;
      const atMs = this.#parts.wallClockMs();
      const writes = ids.flatMap((id) => {
        const found = store.lookup(space, id);
        // A time to live waits for the repair: the id may have got another version since it was listed.
        const isDue =
          found.kind === 'memory' ? reason.isDue(found.memory) : found.kind === 'damaged' && reason.ttlMs === undefined;
        return isDue ? [newWrite(store, { kind: 'forget', space, id, atMs }, [])] : [];
      });
      if (writes.length > 0) await this.commit(writes, level, () => {});
      return writes.length;
    } finally {
      release();
    }
  }

  async decideConflict(space: SpaceId, id: MemoryId, resolution: Resolution): Promise<Conflict> {
    for (;;) {
      this.#parts.checkOpen();
      this.#commitLog.checkWritable(this.#partitions.of(space));
      checkNotProvisional(this.#commitLog, this.#partitions.of(space), space);
      const operations = operationsOf(this.#store, space, id, resolution, this.#parts.wallClockMs());
      // A filter that is forgetting one of the versions would miss its copy.
      const versions = this.#store.conflict(space, id)!.others.map((one) => this.#store.versionTombstones.idOf(one));
      const locks = [...new Set([...[id, ...versions].map(idLock), ...operations.map(lockOf)])];
      const pending = this.#locks.firstHeld(locks);
      if (pending) {
        await pending;
        continue;
      }
      const writes = operations.map((operation) => newWrite(this.#store, operation, []));
      const level = lastingLevel(this.#commitLog);
      // A decision that the store has already may be that of a request that has failed.
      await (writes.length > 0
        ? this.commit(writes, level, this.#locks.acquire(locks), atOnce)
        : this.confirm(space, level));
      // Its memories may have expired or been forgotten meanwhile.
      const decided = this.#store.conflict(space, id);
      if (decided === undefined) throw noConflict(space, id, writes.length > 0);
      return decided;
    }
  }

  async setSpacePolicy(space: SpaceId, policy: SpacePolicy): Promise<Durability> {
    this.#parts.checkOpen();
    checkLifetime(policy.ttlMs);
    if (policy.ack !== undefined) this.#commitLog.checkLevel(policy.ack);
    const lock = policyLock(space);
    for (let pending = this.#locks.whenReleased(lock); pending; pending = this.#locks.whenReleased(lock)) await pending;
    // Only now is the generation known: the lock may have been that of a deletion.
    this.#commitLog.checkWritable(this.#partitions.of(space));
    checkNotProvisional(this.#commitLog, this.#partitions.of(space), space);
    const level = levelOfPolicyChange(
      this.#commitLog,
      this.#partitions.of(space),
      this.#store.space(space)?.policy.ack,
    );
    const write = newWrite(this.#store, { kind: 'set-space-policy', space, policy }, [lock]);
    this.#store.checkCapacity(write.operation);
    return this.commit([write], level, this.#locks.acquire(write.locks), atOnce);
  }

  #planStore(draft: MemoryDraft, idempotencyKey: string | undefined, options: WriteOptions): StorePlan {
    this.#parts.checkOpen();
    const put = hasKey(draft) && this.#parts.keyPlanner.put(draft, idempotencyKey, options);
    if (put) return put;
    if (options.ifVersion !== undefined) throw conditionWithoutPut();
    return this.#parts.planner.plan(draft, idempotencyKey, undefined, options.retryAgeMs);
  }

  plan(
    draft: MemoryDraft,
    idempotencyKey: string | undefined,
    provisional?: SpaceTerms,
    retryAgeMs?: () => number,
  ): StorePlan {
    this.#parts.checkOpen();
    return this.#parts.planner.plan(draft, idempotencyKey, provisional, retryAgeMs);
  }

  /** The level that the request names, else that of the space, else that of the commit log. */
  levelOf(space: SpaceId, requested: AckLevel | undefined): AckLevel {
    const partition = this.#partitions.of(space);
    if (requested === undefined)
      return levelOfPolicy(this.#commitLog, space, partition, this.#store.space(space)?.policy.ack);
    this.#commitLog.checkLevel(requested, partition);
    return requested;
  }

  /** Appends writes of one partition. Resolves once they are visible and have reached the requested level. */
  async commit(
    writes: readonly Write[],
    requested: AckLevel,
    release: () => void,
    pace?: WritePace,
  ): Promise<Durability> {
    const level = writes.some(writesKey) ? lastingLevel(this.#commitLog, requested) : requested;
    try {
      if (this.#commitLog.isReplicated) this.#parts.deletions.check(writes);
      if (this.#parts.hidesWrites()) this.#parts.unconfirmed.sending(writes, level);
      const durability = await this.#commitLog.write(this.#logWritesOf(writes), level);
      this.#parts.unconfirmed.refresh(writes[0]!.space);
      const indexing = this.#store.indexes.caughtUp(writes[0]!.space, pace?.hasTime);
      if (indexing) await indexing;
      while (this.#parts.acknowledgements.opened) await this.#parts.acknowledgements.opened;
      return durability;
    } finally {
      release();
    }
  }

  /**
   * Appends operations of a backup as they are. They are not compared with the store: their order decides, as it did in the
   * log that they are from.
   */
  async restore(operations: readonly Operation[]): Promise<void> {
    if (operations.length === 0) return;
    this.#parts.checkOpen();
    if (operations.some(({ generation }) => generation)) checkFormat(this.#commitLog, 'This backup', deletionFormat);
    if (operations.some(versionIn)) checkFormat(this.#commitLog, 'This backup', keyedFormat);
    const locks = [...new Set(operations.map(lockOf))];
    for (let pending = this.#locks.firstHeld(locks); pending; pending = this.#locks.firstHeld(locks)) await pending;
    const space = spaceOfOperation(operations[0]!);
    checkNotProvisional(this.#commitLog, this.#partitions.of(space), space);
    for (const operation of operations) checkRestorable(this.#store, operation);
    // A deletion that had only begun at the moment of the backup is not carried out.
    const writes = operations.map((operation) =>
      writeOf(spaceOfOperation(operation), isIntent(operation) ? withoutEffect(operation) : operation, []),
    );
    await this.commit(writes, lastingLevel(this.#commitLog), this.#backdating(operations, this.#locks.acquire(locks)));
  }

  /** Appends operations that other replicas have and this store lacks. */
  async append(lacking: readonly Operation[], mayBeCommitted = false, level?: AckLevel): Promise<void> {
    if (lacking.length === 0) return;
    const operations = lacking.flatMap((operation) => [...missedExchanges(this.#store, operation), operation]);
    const { operations: answers, release } = await this.review(
      operations,
      operations.map(() => mayBeCommitted),
    );
    const writes = answers
      .flatMap(({ operation, also }) => (also ? [operation, also] : [operation]))
      .map((operation): Write => ({ ...writeOf(spaceOfOperation(operation), operation, []), isAccepted: true }));
    await this.commit(writes, level ?? this.#commitLog.defaultLevel, release);
  }

  /** Reviews diverged entries, which replication then appends. Returns none while they must wait for a repair. */
  async reviewDiverged(
    operations: readonly Operation[],
    mayBeCommitted?: readonly boolean[],
  ): Promise<ReviewedOperations> {
    try {
      const missed = operations.flatMap((operation) => missedExchanges(this.#store, operation));
      if (missed.length > 0) await this.append(missed, false, 'local');
    } catch (error) {
      // A review cannot be refused. If this node was deposed, the next primary repeats it.
      this.#parts.logger?.warn(
        { err: error },
        'exchanges that quote a forgotten fact may be left; forget the fact again to remove them',
      );
    }
    try {
      return await this.review(operations, mayBeCommitted);
    } catch (error) {
      if (!(error instanceof EngramError) || error.details['damaged'] !== true) throw error;
      return { operations: [], release: () => undefined };
    }
  }

  async review(operations: readonly Operation[], mayBeCommitted?: readonly boolean[]): Promise<ReviewedOperations> {
    const hasDiverged = (space: SpaceId): boolean =>
      this.#commitLog.progress?.(this.#partitions.of(space))?.hasDiverged === true;
    const damaged = damagedUnder(operations, this.#store);
    if (damaged.length > 0) await this.#parts.repairs.repair(damaged);
    const reviewed = await lockAndReview(
      operations,
      this.#store,
      this.#locks,
      this.#parts.logger,
      hasDiverged,
      mayBeCommitted,
    );
    return { ...reviewed, release: this.#backdating(operations, reviewed.release) };
  }

  /** Once such operations are applied, their spaces may have memories that are older than any that the expiry has seen. */
  #backdating(operations: readonly Operation[], release: () => void): () => void {
    return () => {
      release();
      for (const operation of operations) this.#parts.backdated(spaceOfOperation(operation));
    };
  }

  async confirm(space: SpaceId, level: AckLevel): Promise<Durability> {
    const durability = await this.#commitLog.confirm(this.#partitions.of(space), level);
    while (this.#parts.acknowledgements.opened) await this.#parts.acknowledgements.opened;
    return durability;
  }

  #generationOf(space: SpaceId): number {
    return this.#store.generationOf(space);
  }

  #logWritesOf(writes: readonly Write[]): LogWrite[] {
    const { state, clock } = this.#parts;
    const { isReplicated } = this.#commitLog;
    const wallMs = this.#parts.wallClockMs();
    return writes.map(({ space, operation, payload, isAccepted }) => {
      if (isReplicated) state.remember(payload, operation);
      const addsData = operation.kind === 'store' && isAccepted !== true;
      return { partition: this.#partitions.of(space), hlc: clock.tick(wallMs), payload, operation, addsData };
    });
  }
}

function storedBy(write: Write): Memory {
  assert(write.operation.kind === 'store', 'only a store yields a memory');
  return write.operation.memory;
}
