/** Keeps room on the disk for forgetting, deleting and purging: takes the readings, and does what the budget decides. */
import type { ClusterDriver, StorageRoom } from '@engram/cluster/internal/node';
import { EngramError, nowMs, type Clock, type Log } from '@engram/kernel';
import { inStep } from '@engram/kernel/internal/core';
import { sleep } from '@engram/kernel/node';
import type { MemoryStore } from '@engram/memory';
import type { LogFileSystem, WriteAheadLog } from '@engram/replication';
import { budgetOf, costOf, type DiskBudget, type DiskReading } from '../../core/disk/disk-budget.js';
import type { LocalPurge } from '../purge/local-purge.js';
import { DiskReserve } from './disk-reserve.js';

export interface DiskGuardParts {
  readonly directory: string;
  readonly files: LogFileSystem;
  readonly log: Pick<WriteAheadLog, 'status'>;
  readonly store: Pick<MemoryStore, 'backlog' | 'purge' | 'setShortOfDisk' | 'status'>;
  readonly purge: () => Pick<LocalPurge, 'hasten' | 'rollLog' | 'trimLog'>;
  readonly clock: Clock;
  readonly logger: Log | undefined;
}

/** For what other programs write. Stores are counted as they arrive, and ask for a reading when they have used much. */
const readEveryMs = 1_000;
/** With less room than this, a start waits for the reserve. Otherwise it is written a moment later. */
const tightBytes = 2 ** 30;
/** Room that was released stays free for this long, so that what needed it can use it. */
const releasedForMs = 10_000;
/** A primary sends refused entries again with each heartbeat. */
const refusingForMs = 3_000;
/** A full log probes its disk once a second, and other nodes must then hear of it. */
const [wayOutMs, wayOutRetryMs] = [4_000, 250];
const purgeEveryMs = 10_000;

export class DiskGuard implements StorageRoom {
  /** Undefined on a node that runs alone. */
  cluster: Pick<ClusterDriver, 'checkRoom' | 'isLogFull' | 'isNeededForQuorum'> | undefined;
  readonly #parts: DiskGuardParts;
  readonly #stopping = new AbortController();
  /** Undefined if the disk cannot be measured. Nothing is refused then, until the log is full. */
  #reserve: DiskReserve | undefined;
  #reading: DiskReading | undefined;
  #budget: DiskBudget | undefined;
  /** The cost of all stores so far, and of those that the reading covers. */
  #spent = 0;
  #spentAtReading = 0;
  #isFull = false;
  #refusedReplicaAtMs = -Infinity;
  /** Whether the log was rolled, and a step of the reserve released, since stores were last taken. */
  #hasRolled = false;
  #hasReleased = false;
  #isRoomWanted = false;
  #releasedAtMs = -Infinity;
  #purgedAtMs = -Infinity;
  #isLent = false;
  #measuring: Promise<void> | undefined;
  #tending: Promise<void> | undefined;
  #stopTimer: (() => void) | undefined;

  constructor(parts: DiskGuardParts) {
    this.#parts = parts;
  }

  async open(): Promise<void> {
    const { files, directory, clock } = this.#parts;
    const space = await files.diskSpace?.(directory).catch(() => undefined);
    if (space === undefined || space.sizeBytes === 0) return;
    this.#reserve = await DiskReserve.open(files, directory);
    await this.#measure();
    if (space.freeBytes < tightBytes) await this.#adjustReserve();
    this.#stopTimer = inStep(clock, readEveryMs, () => void this.#tend());
  }

  async close(): Promise<void> {
    this.#stopTimer?.();
    this.#stopping.abort();
    await Promise.all([this.#measuring, this.#tending]);
  }

  get level(): StorageRoom['level'] {
    if (!this.#isFull) return 'ok';
    return this.#sinceMs(this.#refusedReplicaAtMs) < refusingForMs ? 'exhausted' : 'low';
  }

  /** Why stores are refused. Undefined while they are taken. */
  get fullReason(): string | undefined {
    if (!this.#isFull) return undefined;
    if (this.level === 'exhausted')
      return 'the disk is full: the replicas of this node fall behind; writes resume when space returns';
    return `the disk is full: ${this.#shortage()}; stores are refused`;
  }

  /** Whether new stores of that size fit. If they do not, none is taken until a reading finds room. */
  fits(payloadBytes: number, count: number): boolean {
    if (this.#budget === undefined) return true;
    if (!this.#isFull && this.#unread + costOf(payloadBytes, count) > this.#budget.forStores) this.#becomeFull();
    return !this.#isFull;
  }

  /** Counts stores that only this node has. @throws EngramError `disk_full` */
  admit(payloadBytes: number, count: number): void {
    if (!this.fits(payloadBytes, count)) throw this.#refusal();
    this.#spend(costOf(payloadBytes, count));
  }

  /**
   * Counts stores that a primary has accepted. They may use a part of the room that is kept, because a forget reaches a
   * replica only behind them.
   *
   * @throws EngramError `disk_full`
   */
  admitReplicated(payloadBytes: number, count: number): void {
    if (this.#budget === undefined) return;
    const cost = costOf(payloadBytes, count);
    const isShort = this.#unread + cost > this.#budget.forReplicas;
    if (!isShort && !(this.#isLent && this.#isFull)) return this.#spend(cost);
    if (this.cluster?.isNeededForQuorum() === true) {
      // Without this replica no forget would be acknowledged, so it takes whatever the disk does.
      if (isShort) void this.makeRoom();
      return this.#spend(cost);
    }
    this.#refusedReplicaAtMs = nowMs(this.#parts.clock);
    this.#becomeFull();
    throw this.#refusal();
  }

  /** Runs a forget or a deletion. If a disk has no room even for that, some is made, and it runs again. */
  async wayOut<Result>(run: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#parts;
    const { signal } = this.#stopping;
    for (let waitedMs = 0; ; waitedMs += wayOutRetryMs) {
      try {
        return await run();
      } catch (error) {
        const isRefused =
          error instanceof EngramError && error.code === 'disk_full' && error.details['indeterminate'] !== true;
        if (!isRefused || this.#reserve === undefined || waitedMs >= wayOutMs || signal.aborted) throw error;
      }
      await this.makeRoom();
      await sleep(clock, wayOutRetryMs, signal);
    }
  }

  /** Releases a step of the reserve if the disk is used up. For a write that a forget, a deletion or a purge depends on. */
  async makeRoom(): Promise<void> {
    await this.#tending;
    this.#isRoomWanted = true;
    await this.#tend();
  }

  /** False if the disk cannot be measured. */
  get isWatching(): boolean {
    return this.#reserve !== undefined;
  }

  /** Whether the reserve and the log together have that many bytes. */
  canFree(bytes: number): boolean {
    return this.#reserve !== undefined && bytes <= this.#reserve.bytes + this.#parts.log.status().bytes;
  }

  /** Gives the whole reserve to a purge. A node that is full takes no store meanwhile, not even as a follower. */
  async lend(purge: () => Promise<void>): Promise<void> {
    this.#isLent = true;
    try {
      await this.#reserve?.release(Infinity);
      await purge();
    } finally {
      this.#isLent = false;
      this.#releasedAtMs = -Infinity;
    }
  }

  /** Must be called after a purge, so that stores are taken as soon as it is reported. */
  async purged(): Promise<void> {
    await this.#tending;
    await this.#measuring;
    await this.#tend();
  }

  get #unread(): number {
    return this.#spent - this.#spentAtReading;
  }

  #spend(cost: number): void {
    if (this.#budget === undefined) return;
    this.#spent += cost;
    if (4 * this.#unread < (this.#isFull ? this.#budget.forReplicas : this.#budget.forStores)) return;
    void this.#measure();
    if (this.#budget.trimsLog) void this.#tend();
  }

  #becomeFull(): void {
    if (!this.#isFull) {
      this.#isFull = true;
      this.#parts.store.setShortOfDisk(true);
      this.#parts.logger?.warn(
        { ...this.#reading },
        'the disk is full; stores are refused, while forgetting, deleting spaces and purging work',
      );
    }
    this.cluster?.checkRoom();
  }

  #measure(): Promise<void> {
    return (this.#measuring ??= this.#read()
      // The last reading stays in force.
      .catch(() => undefined)
      .finally(() => (this.#measuring = undefined)));
  }

  async #read(): Promise<void> {
    const { files, directory, log, store, logger } = this.#parts;
    const [{ bytes: logBytes, queuedBytes }, backlog, spent] = [log.status(), store.backlog(), this.#spent];
    const usage = store.purge.usage() ?? { usedBytes: 0, reusableBytes: 0, copiedBytes: 0 };
    const { freeBytes, sizeBytes } = (await files.diskSpace!(directory))!;
    const pendingBytes = costOf(backlog.bytes + queuedBytes, backlog.operations);
    this.#reading = { freeBytes, sizeBytes, reserveBytes: this.#reserve!.bytes, logBytes, pendingBytes, ...usage };
    this.#budget = budgetOf(this.#reading, this.#isFull);
    this.#spentAtReading = spent;
    if (this.#budget.forStores < 0) return this.#becomeFull();
    if (!this.#isFull || this.#isLent) return;
    this.#isFull = this.#hasRolled = this.#hasReleased = false;
    store.setShortOfDisk(false);
    this.#refusedReplicaAtMs = -Infinity;
    this.#budget = budgetOf(this.#reading, false);
    logger?.info({}, 'the disk has room for stores again');
    this.cluster?.checkRoom();
  }

  #tend(): Promise<void> {
    if (this.#reserve === undefined || this.#stopping.signal.aborted) return Promise.resolve();
    return (this.#tending ??= this.#act().finally(() => (this.#tending = undefined)));
  }

  async #act(): Promise<void> {
    await this.#measure();
    const [reading, budget, purge] = [this.#reading, this.#budget, this.#parts.purge()];
    if (reading === undefined || budget === undefined || this.#isLent) return;
    const lacksRoom = await this.#adjustReserve();
    // A segment can be deleted only as a whole, so later entries that the store cannot commit must not share it.
    if (this.#isFull && !this.#hasRolled) this.#hasRolled = await purge.rollLog();
    const trims = budget.trimsLog || (lacksRoom && reading.reserveBytes === 0);
    if (trims) await purge.trimLog();
    if (trims || lacksRoom) await this.#measure();
    if (this.#isFull && budget.gainsByPurge && this.#sinceMs(this.#purgedAtMs) >= purgeEveryMs) {
      this.#purgedAtMs = nowMs(this.#parts.clock);
      purge.hasten();
    }
  }

  /** Releases a step of the reserve if writes lack room, and resolves to true then. Otherwise fills it. */
  async #adjustReserve(): Promise<boolean> {
    const [reading, budget, reserve] = [this.#reading, this.#budget, this.#reserve!];
    if (reading === undefined || budget === undefined) return false;
    const { log, store, clock } = this.#parts;
    const isWanted = this.#isRoomWanted || log.status().state === 'full' || this.cluster?.isLogFull() === true;
    this.#isRoomWanted = false;
    // Only the first step is released unasked: a program that is still filling the disk would take all.
    if (
      store.status().state === 'stalled' ||
      (reading.freeBytes < budget.stepBytes && (isWanted || !this.#hasReleased))
    ) {
      [this.#hasReleased, this.#releasedAtMs] = [true, nowMs(clock)];
      await reserve.release(budget.stepBytes);
      return true;
    }
    if (!this.#isFull || this.#sinceMs(this.#releasedAtMs) >= releasedForMs)
      await reserve.resize(budget.reserveBytes, this.#stopping.signal);
    return false;
  }

  #refusal(): EngramError {
    return new EngramError('disk_full', `The disk is full: ${this.#shortage()}.`, {
      hint: 'Forget memories or delete spaces and run `engram purge`, or free space on the data disk. Stores resume by themselves.',
    });
  }

  #shortage(): string {
    const { freeBytes = 0, reserveBytes = 0 } = this.#reading ?? {};
    return `the last ${Math.round((freeBytes + reserveBytes) / 2 ** 20)} MiB are kept for forgetting and purging`;
  }

  #sinceMs(atMs: number): number {
    return nowMs(this.#parts.clock) - atMs;
  }
}
