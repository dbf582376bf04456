/**
 * The durable memory of one node: combines the write-ahead log with the memory store.
 *
 * ```text
 * store(draft) -> check -> commit log: append to the log (fdatasync), ship to replicas, apply to the store -> answer
 * recall(cue)  -> read the store
 * ```
 *
 * The log contains every acknowledged write. The store contains the entries that were applied. After a crash between
 * the two, the next start applies the missing entries.
 */
import { join } from 'node:path';
import {
  HybridClock,
  msBetween,
  nowMs,
  type Clock,
  type Hlc,
  type Instant,
  type MemoryId,
  type NodeId,
  type SpaceId,
} from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { sleep } from '@engram/kernel/node';
import { backgroundClock, turnForShortWork } from '@engram/kernel/internal/node';
import type { DataDirectory } from '@engram/cluster/internal/node';
import type {
  Conflict,
  LoggedOperation,
  ListPage,
  Memory,
  MemoryDraft,
  MemoryStore,
  SpaceDirectory,
  SpacePolicy,
  SpaceSummary,
} from '@engram/memory';
import { memoryDamaged } from '@engram/memory/internal/node';
import type { WalOptions, WriteAheadLog } from '@engram/replication';
import { nodeFileSystem } from '@engram/replication/internal/node';
import { resolveLogOptions } from '@engram/replication/internal/core';
import type { AgedPattern } from '../../core/patterns/consolidation-record.js';
import { AcknowledgementGate, BackupSource } from '../backup/index.js';
import { RestoreWatch } from '../backup/restore-watch.js';
import type { ReadOptions } from '../routing/operations.js';
import { DiskGuard } from '../disk/disk-guard.js';
import { Erasure } from '../erasure/erasure.js';
import type { ErasureOperations } from '../erasure/erasure-operations.js';
import { RecentDeletions } from '../erasure/recent-deletions.js';
import { UnfinishedDeletions } from '../erasure/unfinished-deletions.js';
import { KeyPlanner } from '../keyed/key-planner.js';
import { Consolidator, type PatternsOptions } from '../patterns/consolidator.js';
import { isInLogTail } from '../provisional/log-tail.js';
import { LocalPurge } from '../purge/local-purge.js';
import type { CommitLog, CommitLogFactory } from './commit-log.js';
import type { Resolution } from './conflict-resolution.js';
import type {
  BatchResult,
  ConflictList,
  ConflictsRequest,
  Durability,
  ForgetResult,
  EngineHealth,
  EngineLog,
  EngineOptions,
  EngineStatus,
  ListRequest,
  StoreResult,
  WriteOptions,
} from './engine-types.js';
import { gatherRecall, type RecallAnswer, type RecallRequest } from './gather-recall.js';
import { GuardedClock } from './guarded-clock.js';
import { KeyLocks } from './key-locks.js';
import { LogScrub } from './log-scrub.js';
import { adoptLoggedDimension } from './logged-dimension.js';
import { MemoryState } from './memory-state.js';
import { memoryForgotten, memoryNotFound, shuttingDown, spaceNotFound } from './refusals.js';
import { provisionalWarning } from './provisional-primary.js';
import { ProvisionalWrites } from './provisional-writes.js';
import { recalledPatterns, type PatternSources } from './recalled-patterns.js';
import { Repairs } from './repairs.js';
import { Scrub } from './scrub.js';
import type { SpacePartitions } from './space-partitions.js';
import { checkNotHiddenInDoubt, summaryAsOf } from './unexpired.js';
import { UnconfirmedFile } from './unconfirmed-file.js';
import { UnconfirmedWrites } from './unconfirmed-writes.js';
import { expireEveryMs, Upkeep } from './upkeep.js';
import { catalogOf, type LocalSpaces, type SpaceCatalog, type SpaceRange } from './space-catalog.js';
import { spaceLimitWarning } from './space-limit.js';
import { Warnings } from './warnings.js';
import { WithoutPrimary } from './without-primary.js';
import { WritePath } from './write-path.js';
import { WriteAdmission } from './write-admission.js';
import { StorePlanner, type StorePlannerParts } from './store-planner.js';
import { atOnce } from './write-pace.js';

/** The memories of one node: checks every write, and makes it durable before it is visible. */
export class Engine {
  readonly nodeId: NodeId;
  readonly version: string;
  readonly dataDirectory: string;
  /** Time limit of a recall that does not name one. */
  readonly recallTimeoutMs: number;
  /** What this node does for backups of its cluster. */
  readonly backup: BackupSource;
  /** Deletes spaces, and forgets by filter. */
  readonly erasure: ErasureOperations;
  /** The patterns that this node has computed, or has heard of. @internal */
  readonly consolidator: Consolidator;
  /** Takes forgotten text off the disk of this node. @internal */
  readonly purge: LocalPurge;
  /** Keeps room on the disk for forgetting and purging. @internal */
  readonly disk: DiskGuard;
  /** What the health of the node warns of. @internal */
  readonly warnings = new Warnings();
  /** For requests about many spaces. */
  readonly catalog: SpaceCatalog;
  /** The writes that readers do not see yet. There are none on a node that runs alone. @internal */
  readonly unconfirmed: UnconfirmedWrites;
  /** Replaces damaged memories by those of other replicas. @internal */
  readonly repairs: Repairs;
  /** Looks for damaged memories. @internal */
  readonly scrub: Scrub;
  /** The time of day, as far as it can be believed. @internal */
  readonly wallClock: GuardedClock;
  /** Whether a restore is in progress. @internal */
  readonly restoreWatch: RestoreWatch;
  /** Takes writes while no primary can be reached. Undefined on a node that runs alone. */
  withoutPrimary: WithoutPrimary | undefined;

  readonly #wallClockMs: () => number;
  /** Whether time passes only between events, so that work needs no turns. */
  readonly #isSimulated: boolean;
  readonly #logger: EngineLog | undefined;
  readonly #provisionalLog: Pick<WalOptions, 'fileSystem' | 'clock' | 'random'>;
  readonly #directory: DataDirectory;
  readonly #log: WriteAheadLog;
  readonly #store: MemoryStore;
  readonly #clock: HybridClock;
  readonly #planner: StorePlanner;
  readonly #deletions: RecentDeletions;
  readonly #partitions: SpacePartitions;
  readonly #locks = new KeyLocks();
  readonly #acknowledgements: AcknowledgementGate;
  readonly #startedAtMs: number;
  readonly #time: Clock;
  readonly #logScrub: LogScrub;
  readonly #startedAt: Instant;
  readonly #admission: WriteAdmission;
  readonly #upkeep: Upkeep;
  readonly #state: MemoryState;
  readonly #writes: WritePath;
  #commitLog!: CommitLog;
  /** Undefined if the commit log hides nothing. */
  #unconfirmedFile: UnconfirmedFile | undefined;
  #closing: Promise<void> | undefined;

  constructor(
    options: EngineOptions,
    directory: DataDirectory,
    log: WriteAheadLog,
    store: MemoryStore,
    partitions: SpacePartitions,
  ) {
    this.#wallClockMs = () => this.wallClock.nowMs();
    this.#isSimulated = options.clock !== undefined;
    this.catalog = catalogOf(store, options.clock, (summary) => this.#unexpired(summary));
    this.warnings.add('spaces', () => spaceLimitWarning(this.spaceDirectory.totals.spaces, options.memory?.maxSpaces));
    this.#logger = options.log;
    const { fileSystem, clock, random } = options.wal ?? {};
    this.#provisionalLog = { ...(fileSystem && { fileSystem }), ...(clock && { clock }), ...(random && { random }) };
    this.#directory = directory;
    this.#log = log;
    this.#store = store;
    this.disk = new DiskGuard({
      directory: directory.path,
      files: fileSystem ?? nodeFileSystem,
      log,
      store,
      purge: () => this.purge,
      clock: options.clock ?? backgroundClock,
      logger: options.log,
    });
    this.#admission = new WriteAdmission(log, store, this.disk);
    this.nodeId = directory.nodeId;
    this.version = options.version;
    this.dataDirectory = directory.path;
    this.recallTimeoutMs = options.recallTimeoutMs ?? 5_000;
    this.#startedAtMs = options.wallClockMs();
    this.#partitions = partitions;
    // The log persists the highest timestamp of the clock: no timestamp is visible before its entry is durable.
    const stored = store.applied.hlc as Hlc;
    const logged = log.recovery.hlcHighWater;
    this.#clock = new HybridClock({ highWater: logged > stored ? logged : stored });
    this.unconfirmed = new UnconfirmedWrites({
      held: store.held,
      latestVersion: (space, keyed) => store.latestVersion(space, keyed),
      policyOf: (space) => store.space(space)?.policy,
      generationOf: (space) => store.generationOf(space),
      partitionOf: (space) => this.#partitions.of(space),
      progress: (partition) => this.#commitLog.progress?.(partition),
    });
    this.#time = options.clock ?? backgroundClock;
    this.#deletions = new RecentDeletions({ store, clock: this.#time, wallClockMs: options.wallClockMs });
    const planning: StorePlannerParts = {
      deletions: this.#deletions,
      keyTimeMs: () => this.wallClock.keyTimeMs(),
      lookupUnexpired: (space, id) => store.due.without(store.lookup(space, id), this.wallClock.hidingMs()),
      hides: (space, id) => this.unconfirmed.hides(space, id),
      store,
      locks: this.#locks,
      commitLog: () => this.#commitLog,
      partitionOf: (space) => this.#partitions.of(space),
      clock: this.#clock,
      wallClockMs: this.#wallClockMs,
      random: options.random.fork('memory-ids'),
    };
    this.#planner = new StorePlanner(planning);
    this.wallClock = new GuardedClock({
      wallClockMs: options.wallClockMs,
      clock: this.#time,
      roundMs: options.expireEveryMs ?? expireEveryMs,
      file: join(directory.path, 'clock'),
      files: fileSystem,
      log: options.log,
    });
    this.warnings.add('clock', () => this.wallClock.warning());
    this.scrub = new Scrub(store.integrity, this.#time, options.log, () => {
      const names = this.spaceDirectory.names();
      return names.length > 1 ? options.random.fork('scrub').pick(names) : undefined;
    });
    this.#logScrub = new LogScrub(log, this.#time, options.log);
    this.warnings.add('log', () => this.#logScrub.warning);
    this.warnings.add('failover', () => provisionalWarning(this.#commitLog, partitions.all()));
    this.repairs = new Repairs({
      store,
      replicas: () => (this.#commitLog as CommitLog | undefined)?.primaries,
      partitionOf: (space) => this.#partitions.of(space),
      clock: this.#time,
      log: options.log,
    });
    this.#state = new MemoryState({
      verify: () => this.scrub.now(),
      hasUnsent: (partition) => this.withoutPrimary?.hasUnsent(partition) === true,
      unlogged: () => this.withoutPrimary?.unlogged,
      disk: this.disk,
      unconfirmed: this.unconfirmed,
      spacesOf: (partition) => this.spaceDirectory.spacesOf(partition),
      nodeId: this.nodeId,
      store: this.#store,
      partitionOf: (space) => this.#partitions.of(space),
      apply: (entries) => this.#apply(entries),
      review: (...asked) => this.#writes.reviewDiverged(...asked),
      append: (...asked) => this.#writes.append(...asked),
      observe: (hlc) => void this.#clock.observe(hlc, this.#wallClockMs()),
    });
    this.#acknowledgements = new AcknowledgementGate(this.#time);
    const deletions = new UnfinishedDeletions({
      store,
      locks: this.#locks,
      commitLog: () => this.#commitLog,
      partitions,
      commit: (write) => this.#writes.commit([write], 'quorum', () => {}, atOnce),
      wallClockMs: options.wallClockMs,
      clock: options.clock,
    });
    this.#writes = new WritePath({
      repairs: this.repairs,
      deletions,
      store,
      locks: this.#locks,
      partitions,
      planner: this.#planner,
      keyPlanner: new KeyPlanner({
        ...planning,
        isConfirmed: (space, id) => this.unconfirmed.isConfirmed(space, id),
        checkNotHiddenInDoubt: (space, id) => checkNotHiddenInDoubt(store, this.wallClock, space, id),
      }),
      state: this.#state,
      unconfirmed: this.unconfirmed,
      acknowledgements: this.#acknowledgements,
      clock: this.#clock,
      commitLog: () => this.#commitLog,
      checkOpen: () => this.#checkOpen(),
      backdated: (space) => this.#upkeep.backdated(space),
      firstClockComparison: () => this.wallClock.firstComparison(),
      hidesWrites: () => this.#unconfirmedFile !== undefined,
      wallClockMs: this.#wallClockMs,
      logger: options.log,
    });
    this.backup = new BackupSource({
      store: this.#store,
      log: this.#log,
      retainBytes: resolveLogOptions(options.wal).retainBytes,
      gate: this.#acknowledgements,
      damage: { store, repair: (memories) => this.repairs.repair(memories) },
      clock: this.#time,
      partitions: this.#partitions.all().length,
      partitionOf: (space) => this.#partitions.of(space),
      leads: (partition) => this.#commitLog.leads?.(partition) ?? true,
      position: (partition) =>
        this.#commitLog.position?.(partition) ?? this.#store.applied.partitions.get(partition) ?? { epoch: 0, seq: 0 },
      append: (operations) => this.#writes.restore(operations),
    });
    const erasure = new Erasure({
      unfinished: deletions,
      waitingStores: this.#writes.waitingStores,
      store,
      locks: this.#locks,
      commitLog: () => this.#commitLog,
      partitionOf: (space) => this.#partitions.of(space),
      checkOpen: () => this.#checkOpen(),
      hasDoubts: (space) => this.unconfirmed.doubts(space).length > 0,
      hidesReplacedPuts: (space) => this.unconfirmed.hidesReplacedPuts(space),
      hasWaitingForgets: (space) => this.withoutPrimary?.hasWaitingForgets(space) === true,
      countMemories: (space) => (store.space(space) ? this.#unexpired(store.space(space)!).memories : 0),
      levelOf: (space) => this.#writes.levelOf(space, undefined),
      commit: (space, writes, level, pace) =>
        writes.length === 0 ? this.#writes.confirm(space, level) : this.#writes.commit(writes, level, () => {}, pace),
      wallClockMs: options.wallClockMs,
    });
    this.erasure = {
      forgetMatching: (space, request, pace) => this.disk.wayOut(() => erasure.forgetMatching(space, request, pace)),
      deleteSpace: (space, request) => this.disk.wayOut(() => erasure.deleteSpace(space, request)),
    };
    this.#startedAt = this.#time.now();
    this.restoreWatch = new RestoreWatch(directory.path, fileSystem);
    this.#upkeep = new Upkeep(options, {
      deletions,
      store,
      log,
      backup: this.backup,
      clock: this.#time,
      believedMs: () => this.wallClock.expiryMs(),
      commitLog: () => this.#commitLog,
      leads: (space) => this.#commitLog.leads?.(this.#partitions.of(space)) ?? true,
      forget: (space, ids, reason) => this.#writes.expire(space, ids, reason),
      isRestoring: () => this.restoreWatch.isRestoring(),
      recordConfirmed: () => this.#unconfirmedFile?.save(),
    });
    this.consolidator = new Consolidator({
      nodeId: this.nodeId,
      store,
      directory: join(directory.path, 'patterns'),
      files: fileSystem ?? nodeFileSystem,
      clock: this.#time,
      wallClockMs: options.wallClockMs,
      hidingMs: () => this.wallClock.hidingMs(),
      refreshEveryMs: options.consolidateEveryMs ?? 300_000,
      leads: (space) => this.#commitLog.leads?.(this.#partitions.of(space)) ?? true,
      onRun: (tookMs) => this.#upkeep.consolidated(tookMs),
      log: options.log,
    });
    this.purge = new LocalPurge({
      directory: directory.path,
      files: fileSystem ?? nodeFileSystem,
      store,
      log,
      commitLog: () => this.#commitLog,
      scrub: this.#logScrub,
      backup: this.backup,
      disk: this.disk,
      blockedReason: () => this.#admission.blockedReason,
      afterMs: options.purgeAfterMs ?? 86_400_000,
      clock: this.#time,
      wallClockMs: options.wallClockMs,
      logger: options.log,
    });
    // The late vector of a memory stays until its forget is shown.
    this.purge.include(async () => this.unconfirmed.refresh());
    this.purge.include(() => this.consolidator.purge());
    this.purge.include(async () => this.withoutPrimary?.purge());
    this.warnings.add('purge', () => this.purge.warning);
    this.warnings.add('restore', () => this.restoreWatch.warning);
  }

  /** Must be called once, before any other method. */
  async openCommitLog(factory: CommitLogFactory): Promise<void> {
    await this.wallClock.open();
    await this.restoreWatch.refresh();
    this.#commitLog = await factory({ nodeId: this.nodeId, log: this.#log, state: this.#state });
    if (this.#commitLog.progress) {
      const [files, writes] = [this.#provisionalLog.fileSystem ?? nodeFileSystem, this.unconfirmed];
      const parts = { directory: this.dataDirectory, log: this.#log, store: this.#store, logger: this.#logger };
      const file = new UnconfirmedFile({ ...parts, files, writes });
      await file.restore();
      this.#unconfirmedFile = file;
    }
    const { primaries } = this.#commitLog;
    this.withoutPrimary =
      primaries &&
      new WithoutPrimary({
        store: this.#store,
        writes: await ProvisionalWrites.open(
          { ...this.#provisionalLog, directory: join(this.#directory.path, 'provisional') },
          this.nodeId,
        ),
        locks: this.#locks,
        partitionOf: (space) => this.#partitions.of(space),
        primaries,
        defaultLevel: () => this.#commitLog.defaultLevel,
        deletions: this.#deletions,
        plan: (draft, idempotencyKey, terms = {}, retryAgeMs) => {
          const plan = this.#writes.plan(draft, idempotencyKey, terms, retryAgeMs);
          if (plan.kind === 'append') this.disk.admit(plan.write.payload.length, 1);
          return plan;
        },
        unconfirmed: this.unconfirmed,
        isInLogTail: (space, id) =>
          isInLogTail(this.#log, this.#commitLog, { partition: this.#partitions.of(space), space, id }),
        checkOpen: () => this.#checkOpen(),
        wallClockMs: this.#wallClockMs,
        clock: this.#time,
        log: this.#logger,
      });
    await this.consolidator.open();
    await this.purge.open();
    await this.disk.open();
  }

  /**
   * Stores one memory durably.
   *
   * @throws EngramError `invalid_argument`, `id_conflict`, `id_forgotten`, `idempotency_conflict`,
   *   `embedding_dimension_mismatch`, `capacity_exhausted`, `disk_full`, `overloaded`, `log_failed`,
   *   `shutting_down`. Nothing was stored, except that after `log_failed` the write may still exist.
   */
  store(draft: MemoryDraft, options: WriteOptions = {}): Promise<StoreResult> {
    return this.#writes.store(draft, options);
  }

  /** An id for a memory that is stored later. */
  newMemoryId(): MemoryId {
    return this.#planner.nextId(this.#wallClockMs());
  }

  /**
   * Stores many memories with few syncs of the disk. Each item has its own result, in order. A refused item does not
   * affect the others.
   */
  storeBatch(drafts: readonly MemoryDraft[], options: WriteOptions = {}): Promise<readonly BatchResult[]> {
    return this.#writes.storeBatch(drafts, options);
  }

  /**
   * Forgets a memory permanently: removes its content and keeps a tombstone. Repeating the call gives the same
   * answer.
   *
   * @throws EngramError `space_not_found`, `memory_not_found`, and the errors of a write (see `store`).
   */
  forget(space: SpaceId, id: MemoryId, options: WriteOptions = {}): Promise<ForgetResult> {
    return this.disk.wayOut(() => this.#writes.forget(space, id, options));
  }

  /** @throws EngramError `space_not_found`, `memory_not_found` (also for a forgotten or expired memory), `shutting_down`. */
  get(space: SpaceId, id: MemoryId): Memory {
    this.#checkReadable();
    this.#checkSpace(space);
    this.unconfirmed.refresh(space);
    const found = this.#store.due.without(this.#store.held.lookup(space, id), this.wallClock.hidingMs());
    if (found.kind === 'damaged') throw memoryDamaged(space, id);
    if (found.kind === 'forgotten') throw memoryForgotten(space, id);
    if (found.kind !== 'memory') throw memoryNotFound(space, id);
    return found.memory;
  }

  /** One page of a space. @throws EngramError `space_not_found`, `shutting_down`. */
  list(space: SpaceId, request: ListRequest & ReadOptions): ListPage {
    const { consistency: _consistency, embeddings: _embeddings, ...options } = request;
    this.#checkReadable();
    this.#checkSpace(space);
    this.unconfirmed.refresh(space);
    return this.#store.list(space, Object.assign(options, { asOfMs: this.wallClock.hidingMs() }));
  }

  /** @throws EngramError `invalid_argument`, `space_not_found`, `embedding_dimension_mismatch`, `shutting_down`. */
  async recall(request: RecallRequest): Promise<RecallAnswer> {
    this.#checkReadable();
    if (request.spaces !== '*') for (const space of request.spaces) this.#checkSpace(space);
    // Recalls arrive from clients and from other nodes, many at a time.
    if (!this.#isSimulated) await turnForShortWork();
    this.unconfirmed.refresh(request.spaces !== '*' && request.spaces.length === 1 ? request.spaces[0] : undefined);
    const { timeoutMs = this.recallTimeoutMs, ...asked } = request;
    const asOfMs = this.wallClock.hidingMs();
    const answer = await this.repairs.wholeRecall(timeoutMs, (leftMs) =>
      gatherRecall(this.#store, { timeoutMs: leftMs, asOfMs, ...asked }, this.catalog.pace(), () => nowMs(this.#time)),
    );
    if (request.patterns !== true) return answer;
    // The work goes on after the time limit, and the next recall uses it.
    const endMs = nowMs(this.#time) + timeoutMs;
    const inTime = (): boolean => nowMs(this.#time) < endMs;
    const sources: PatternSources = {
      patterns: (space) => this.consolidator.recent(space),
      recall: (spaces, cue, options) => this.#store.recallConcurrently(spaces, cue, { asOfMs, ...options }, inTime),
    };
    const patterns = await Promise.race([
      recalledPatterns(sources, request, answer.memories).catch(() => undefined),
      sleep(this.#time, Math.max(0, timeoutMs / 2 - answer.tookMs)),
    ]);
    return { ...answer, ...(patterns && { patterns }) };
  }

  /** Ids under which another memory was stored during a network partition, in the replicas of this node. */
  listConflicts({ limit, which = 'open', space, within }: ConflictsRequest): ConflictList {
    this.#checkReadable();
    const isWanted = (one: SpaceId): boolean => (space === undefined || one === space) && within?.(one) !== false;
    return {
      conflicts: this.#store.conflictsAsOf(this.wallClock.hidingMs(), limit, which, isWanted),
      missingNodes: [],
    };
  }

  /**
   * Resolves a conflict, or takes the last decision about it back.
   *
   * @throws EngramError `precondition_failed` if there is no such conflict or another decision, `invalid_argument`, and the
   *   errors of a write (see `store`)
   */
  decideConflict(space: SpaceId, id: MemoryId, resolution: Resolution): Promise<Conflict> {
    return this.#writes.decideConflict(space, id, resolution);
  }

  /** Vectors for memories that were stored without one. Only recalls on this node use them. */
  get lateVectors(): MemoryStore['lateVectors'] {
    return this.#store.lateVectors;
  }

  /** The names of the spaces of this node, by page and by partition, and their totals. */
  get spaceDirectory(): SpaceDirectory {
    return this.#store.spaceDirectory;
  }

  /** The spaces of this node. @throws EngramError `shutting_down`. */
  spaces(): readonly SpaceSummary[] {
    this.#checkReadable();
    return this.#store.spaces().map((summary) => this.#unexpired(summary));
  }

  /**
   * Lists the local spaces. On a node that runs alone, nothing is missing. While writes are blocked, for example
   * because the node belongs to a cluster but was started alone, every partition is reported as missing: the other
   * nodes may have accepted writes since.
   */
  listSpaces(): LocalSpaces;
  /** The same for a range, while other work runs in between. */
  listSpaces(range?: SpaceRange): LocalSpaces | Promise<LocalSpaces>;
  listSpaces(range?: SpaceRange): LocalSpaces | Promise<LocalSpaces> {
    this.#checkReadable();
    const reason = this.#admission.blockedReason;
    const missing = reason === undefined ? [] : [{ partitions: this.#partitions.all(), reason }];
    if (range === undefined) return { spaces: this.spaces(), missing };
    return this.catalog.inRange(range).then((spaces) => ({ spaces, missing }));
  }

  /** @throws EngramError `space_not_found`. */
  space(space: SpaceId): SpaceSummary {
    this.#checkReadable();
    const summary = this.#store.space(space);
    if (!summary) throw spaceNotFound(space);
    return this.#unexpired(summary);
  }

  #unexpired(summary: SpaceSummary): SpaceSummary {
    return summaryAsOf(this.#store, summary, this.wallClock.hidingMs());
  }

  /** The topics that keep coming up in a space, the largest first. @throws EngramError `space_not_found`. */
  async patterns(space: SpaceId, limit: number, options: PatternsOptions = {}): Promise<readonly AgedPattern[]> {
    this.#checkReadable();
    this.#checkSpace(space);
    return (await this.consolidator.patterns(space, limit, options)).slice(0, limit);
  }

  /**
   * Sets the policy of a space and creates the space if it is new.
   *
   * @throws EngramError the errors of a write (see `store`).
   */
  async setSpacePolicy(
    space: SpaceId,
    policy: SpacePolicy,
  ): Promise<{ readonly summary: SpaceSummary; readonly durability: Durability }> {
    if (this.restoreWatch.isWriting) await this.restoreWatch.checkPolicyChange();
    const durability = await this.#writes.setSpacePolicy(space, policy);
    return { summary: this.space(space), durability };
  }

  /** Whether this node may store or send something that came with a format. It may once the upgrade is finalized. */
  mayWrite(format: number): boolean {
    return this.#commitLog.mayWrite?.(format) ?? format === 1;
  }

  /** Lets a node that runs alone write the newest format. The release before refuses its data from then on. */
  async finalizeUpgrade(): Promise<{ readonly changed: boolean; readonly format: number }> {
    this.#checkOpen();
    assert(this.#commitLog.finalizeUpgrade !== undefined, 'a cluster finalizes an upgrade in its map');
    return this.#commitLog.finalizeUpgrade();
  }

  /** Refuses writes while `reason` returns a text, for example until the node belongs to its cluster. */
  blockWritesWhile(reason: () => string | undefined): void {
    this.#admission.blockWhile(reason);
  }

  /** The data of a cluster's node that runs alone may lack what the cluster has written since. */
  get staleReason(): string | undefined {
    return this.#admission.blockedReason;
  }

  /** A `failed` node acknowledges no writes until a restart. A `degraded` node refuses them for now. */
  health(): EngineHealth {
    return this.#admission.health();
  }

  /**
   * Whether clients should send requests to this node. A full disk alone does not make it unready, because reads
   * still work.
   */
  ready(): { readonly ready: boolean; readonly reasons: readonly string[] } {
    if (this.#closing) return { ready: false, reasons: ['the node is shutting down'] };
    const { status, reasons } = this.health();
    return { ready: status !== 'failed' && this.#admission.blockedReason === undefined, reasons };
  }

  /** Why the node takes no stores. @internal */
  obstacles(): ReturnType<WriteAdmission['obstacles']> {
    return this.#admission.obstacles();
  }

  /** The number of partitions. @internal */
  get partitions(): number {
    return this.#partitions.all().length;
  }

  /** The current state, for status pages and metrics. */
  status(): EngineStatus {
    const { spaces, memories, bytes } = this.spaceDirectory.totals;
    return {
      nodeId: this.nodeId,
      version: this.version,
      dataDirectory: this.dataDirectory,
      startedAtMs: this.#startedAtMs,
      uptimeMs: Math.round(msBetween(this.#startedAt, this.#time.now())),
      health: this.health(),
      memories,
      spaces,
      conflicts: this.#store.conflictCount,
      provisional: this.withoutPrimary?.waiting ?? 0,
      consolidation: this.#upkeep.consolidation,
      damaged: this.#store.damaged(),
      log: this.#admission.logStatus(),
      store: {
        ...this.#store.status(),
        bytes,
        backlog: this.#store.backlog(),
      },
      appliedLsn: this.#store.applied.lsn,
      durableAppliedLsn: this.#store.durableApplied,
    };
  }

  /**
   * Makes the applied entries durable in the store, then truncates the log. Never throws: if the store cannot flush,
   * the log keeps the entries.
   */
  checkpoint(): Promise<void> {
    return this.#upkeep.checkpoint();
  }

  /** Stops accepting writes, finishes those in flight, makes the store durable and releases the data directory. */
  close(): Promise<void> {
    this.#closing ??= this.#runClose();
    return this.#closing;
  }

  async #runClose(): Promise<void> {
    this.#upkeep.stop();
    this.scrub.stop();
    this.repairs.stop();
    this.consolidator.stop();
    await this.#logScrub.stop();
    await this.disk.close();
    await this.purge.close();
    await this.withoutPrimary?.close();
    await this.#locks.settled();
    await this.#commitLog.close();
    await this.#upkeep.finish();
    await this.consolidator.finish();
    // Both are closed even if one fails. A store that cannot be flushed loses nothing: the log has its entries.
    const outcomes = await Promise.allSettled([this.#log.close(), this.#store.close()]);
    await this.#directory.release();
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected')
        this.#logger?.warn(
          { err: outcome.reason as unknown },
          'an error occurred while closing; the log has every acknowledged write',
        );
    }
  }

  #apply(entries: readonly LoggedOperation[]): void {
    try {
      // The log answers in the order of its entries. An entry out of order would be skipped as already applied.
      const [first] = entries;
      assert(first === undefined || first.lsn === this.#store.applied.lsn + 1, 'entries are applied in log order', {
        first: first?.lsn,
        applied: this.#store.applied.lsn,
      });
      this.#deletions.applying(entries);
      if (this.#unconfirmedFile) this.unconfirmed.applying(entries, () => this.#store.apply(entries));
      else this.#store.apply(entries);
      adoptLoggedDimension(entries, this.#store, (at) => this.#commitLog.progress?.(at)?.hasDiverged === true);
      this.withoutPrimary?.applied(entries);
    } catch (error) {
      // An entry that is durable but not applied would be missing from every answer. The node stops writing, and a
      // restart applies the entry from the log.
      this.#admission.fail(
        `an acknowledged entry could not be applied: ${(error as Error).message}; restart the node to apply it from the log`,
      );
      this.#logger?.error(
        { err: error, lsn: entries[0]?.lsn },
        'the store refused a durable entry; this node takes no more writes',
      );
      throw error;
    }
  }

  #checkReadable(): void {
    if (this.#closing) throw shuttingDown();
  }

  #checkOpen(): void {
    if (this.#closing) throw shuttingDown();
    this.#admission.check();
  }

  #checkSpace(space: SpaceId): void {
    if (!this.#store.space(space)) throw spaceNotFound(space);
  }
}
