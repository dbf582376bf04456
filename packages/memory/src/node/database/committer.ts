import { after, type EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import { backoffMs } from '@engram/kernel/internal/timing';
import { Overlay, type PendingRecord } from './overlay.js';
import type { ResolvedStoreOptions, StoreStatus } from '../store-options.js';

/** The target of commits: the database, or a fake in tests. */
export interface CommitTarget {
  /** Resolves once the overlay is durable. Rejects with an EngramError if nothing of it was written. */
  commit(overlay: Overlay): Promise<void>;
}

/** Each may add to an overlay: the first to that of the commit, the second to the next. */
export interface CommitHooks {
  before?(overlay: Overlay): void;
  after?(): void;
}

const removed: PendingRecord = { kind: 'removed' };
const retryFirstMs = 100;
const retryLongestMs = 5_000;

/**
 * Commits overlays to disk, one transaction at a time. `overlay` collects newly applied operations. The overlay of a
 * running commit stays readable here; it is dropped, and `durableLsn` advances, only when lmdb reports the commit as
 * durable.
 *
 * A failed commit changes nothing on disk. If the disk was full, the same overlay is committed again after growing
 * pauses. After any other failure there is no retry: a disk that failed once can wrongly report success the next
 * time, and lmdb itself refuses further work after a failed meta page. The log still has every operation, and the
 * next start replays it.
 */
export class Committer {
  readonly #target: CommitTarget;
  readonly #options: ResolvedStoreOptions;
  readonly #hooks: CommitHooks;
  #overlay = new Overlay();
  #committing: Overlay | undefined;
  #inFlight: Promise<void> | undefined;
  #durableLsn: number;
  #status: StoreStatus = { state: 'ok' };
  #failure: EngramError | undefined;
  #failures = 0;
  #cancelTimer: (() => void) | undefined;
  #closed = false;
  #isShortOfDisk = false;

  constructor(target: CommitTarget, options: ResolvedStoreOptions, durableLsn: number, hooks: CommitHooks = {}) {
    this.#hooks = hooks;
    this.#target = target;
    this.#options = options;
    this.#durableLsn = durableLsn;
  }

  /** Collects the operations that are applied now. */
  get overlay(): Overlay {
    return this.#overlay;
  }

  get durableLsn(): number {
    return this.#durableLsn;
  }

  get status(): StoreStatus {
    return this.#status;
  }

  backlog(): { operations: number; bytes: number } {
    return {
      operations: this.#overlay.operations + (this.#committing?.operations ?? 0),
      bytes: this.#overlay.bytes + (this.#committing?.bytes ?? 0),
    };
  }

  pending(space: SpaceId, id: MemoryId): PendingRecord | undefined {
    const record = this.#overlay.get(space, id) ?? this.#committingOf(space)?.get(space, id);
    return record ?? (this.isCleared(space) ? removed : undefined);
  }

  /** Whether the records that the database has of a space were deleted, and must not be read. */
  isCleared(space: SpaceId): boolean {
    return this.#overlay.cleared.has(space) || this.#committing?.cleared.has(space) === true;
  }

  /** The overlay of the running commit, unless the space was deleted since. */
  #committingOf(space: SpaceId): Overlay | undefined {
    return this.#overlay.cleared.has(space) ? undefined : this.#committing;
  }

  /** The conflict record of an id that is not on disk yet. With `known: false`, the record on disk is current. */
  pendingConflict(space: SpaceId, id: MemoryId): { readonly known: boolean; readonly bytes?: Uint8Array | undefined } {
    for (const overlay of [this.#overlay, this.#committingOf(space)]) {
      const records = overlay?.conflicts.get(space);
      if (records?.has(id)) return { known: true, bytes: records.get(id) };
    }
    return { known: this.isCleared(space) };
  }

  /** All pending records of a space with ids above `after`, sorted by id. */
  pendingOf(space: SpaceId, after: MemoryId | undefined): (readonly [MemoryId, PendingRecord])[] {
    const merged = new Map([
      ...(this.#committingOf(space)?.memories.get(space) ?? []),
      ...(this.#overlay.memories.get(space) ?? []),
    ]);
    return [...merged].filter(([id]) => after === undefined || id > after).sort(([a], [b]) => (a < b ? -1 : 1));
  }

  /** As in `MemoryStore`. */
  setShortOfDisk(isShort: boolean): void {
    this.#isShortOfDisk = isShort;
    this.schedule();
  }

  /** Schedules a commit of the pending operations, immediately if there are many. */
  schedule(): void {
    if (
      this.#closed ||
      this.#inFlight !== undefined ||
      this.backlog().operations === 0 ||
      this.#status.state === 'failed'
    )
      return;
    const isDue = this.#isShortOfDisk || this.#overlay.operations >= this.#options.flushAtOperations;
    if (this.#status.state === 'ok' && isDue) {
      this.#commitInBackground();
    } else {
      this.#cancelTimer ??= after(this.#options.clock ?? backgroundClock, this.#pauseMs(), () =>
        this.#commitInBackground(),
      );
    }
  }

  async flush(): Promise<void> {
    const last = this.#overlay.operations > 0 ? this.#overlay : this.#committing;
    while (last?.isDurable === false) await this.#commit();
  }

  /** Stops the timer and commits what is pending. Does not retry. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelTimer?.();
    await this.flush();
  }

  #pauseMs(): number {
    return this.#failures === 0
      ? this.#options.flushEveryMs
      : backoffMs(this.#failures - 1, retryFirstMs, retryLongestMs);
  }

  #commitInBackground(): void {
    // No caller awaits this commit; the reason of a failure is in the status.
    this.#commit().catch(() => {});
  }

  #commit(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#inFlight ??= this.#commitNext().finally(() => {
      this.#inFlight = undefined;
      this.schedule();
    });
    return this.#inFlight;
  }

  async #commitNext(): Promise<void> {
    if (this.#status.state === 'failed') throw this.#failure!;
    if (this.backlog().operations === 0) return;
    const committing = this.#committing ?? this.#beginCommit();
    try {
      await this.#target.commit(committing);
    } catch (error) {
      this.#failed(error as EngramError);
      throw error;
    }
    committing.isDurable = true;
    this.#durableLsn = committing.lsn;
    this.#committing = undefined;
    this.#failures = 0;
    this.#report({ state: 'ok' });
    if (!this.#closed) this.#hooks.after?.();
  }

  #beginCommit(): Overlay {
    const taken = (this.#committing = this.#overlay);
    this.#overlay = new Overlay();
    this.#hooks.before?.(taken);
    return taken;
  }

  #failed(error: EngramError): void {
    this.#failure = error;
    this.#failures++;
    this.#report({ state: error.code === 'disk_full' ? 'stalled' : 'failed', reason: error.message });
  }

  #report(status: StoreStatus): void {
    const changed = status.state !== this.#status.state;
    this.#status = status;
    if (changed) this.#options.onStatusChange?.(status);
  }
}
