import { after, nowMs, type MemoryId, type SpaceId } from '@engram/kernel';
import { weightAtOnce } from '../../core/backlog/unread-texts.js';
import type { GuardedTable } from '../../core/table/guarded-table.js';
import type { Overlay, PendingRecord } from '../database/overlay.js';
import { isVersion } from '../keyed/version-ids.js';
import type { SpaceState } from '../spaces/space-state.js';
import type { SpaceTable } from '../spaces/space-table.js';
import type { KeptSegment, LoadedSegments } from './load-segments.js';
import { encodeSegmentRecord, headKey, tailKey, type SpaceCounts } from './segment-records.js';
import { isDue, isDueAtStop, isUseless, quietMs, retryAfterMs } from './segment-schedule.js';
import { writeSegment, type SegmentWriterParts, type Work } from './write-segment.js';

export interface SegmentKeeperParts extends SegmentWriterParts {
  readonly spaces: SpaceTable;
  /** The shortest tail that is worth a new segment. */
  readonly tailMin: number;
  /** Undefined while damage makes them uncertain. */
  countsOf(state: SpaceState): SpaceCounts | undefined;
  /** Whether the space has changes that no commit has begun with. */
  hasPending(space: SpaceId): boolean;
  askForCommit(): void;
  /** Resolves when all that was asked for is committed. */
  flush(): Promise<void>;
  onProblem(space: SpaceId, reason: string): void;
}

interface Writing extends Work {
  readonly space: SpaceId;
  isCancelled: boolean;
  done?: Promise<void>;
}

const closeWithinMs = 3_000;

/**
 * Keeps the index of each large space in an immutable file, its segment. The ids that change afterwards are its tail, which each
 * commit extends. A new segment replaces the old one when the tail has grown. One is written at a time.
 */
export class SegmentKeeper {
  readonly #parts: SegmentKeeperParts;
  readonly #kept: Map<SpaceId, KeptSegment>;
  /** The spaces whose tail is worth a segment, and when they last changed. */
  readonly #candidates = new Map<SpaceId, number>();
  /** For the next commit: heads to write, records to remove, and the files that are not needed after it. */
  readonly #newHeads = new Set<SpaceId>();
  readonly #unusedKeys: string[];
  readonly #unusedFiles: number[] = [];
  readonly #unusedAfterCommit: number[] = [];
  readonly #removable: Set<number>;
  #removing = Promise.resolve();
  #writing: Writing | undefined;
  /** Files and parts of tails share one numbering. */
  #nextNumber = 1;
  #notBeforeMs = -Infinity;
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(parts: SegmentKeeperParts, { kept, unused }: LoadedSegments) {
    this.#parts = parts;
    this.#kept = kept;
    this.#unusedKeys = [...unused];
    this.#removable = new Set(parts.files.list());
    for (const file of this.#removable) this.#nextNumber = Math.max(this.#nextNumber, file + 1);
    for (const { file, tail } of kept.values()) {
      this.#removable.delete(file!.file);
      this.#nextNumber = Math.max(this.#nextNumber, (tail.at(-1)?.[0] ?? 0) + 1);
    }
  }

  /** Whether the space has a segment. */
  has(space: SpaceId): boolean {
    return this.#kept.get(space)?.file !== undefined;
  }

  /** Whether a file may have words of memories that are gone. */
  get hasRemains(): boolean {
    return [...this.#kept.values()].some(({ hasRemains }) => hasRemains);
  }

  /** Must be called once all spaces are open. */
  start(): void {
    if (this.#unusedKeys.length > 0) this.#parts.askForCommit();
    this.#removeFiles().catch(() => undefined);
    for (const state of this.#parts.spaces.values()) this.#noteChange(state);
    this.#lookLater();
  }

  /** Adds its records to an overlay that has just stopped taking changes. */
  committing(overlay: Overlay): void {
    const { spaces, countsOf, tailMin } = this.#parts;
    const written = new Map<string, Uint8Array>();
    for (const space of overlay.memories.keys()) if (this.#kept.has(space)) this.#newHeads.add(space);
    for (const space of this.#newHeads) {
      const [state, kept] = [spaces.get(space)!, this.#kept.get(space)!];
      const counts = countsOf(state);
      if (counts === undefined || state.isSparse || isUseless(kept.tailIds, state.memories, tailMin)) {
        this.#drop(space);
        continue;
      }
      if (kept.file) written.set(headKey(space), encodeSegmentRecord({ ...kept.file, ...counts, kind: 'head', space }));
      const records = overlay.memories.get(space);
      if (records === undefined) continue;
      const changed = [...records].filter(([, record]) => !overlay.leavesNoTrace(record));
      const ids = idsToIndex(changed);
      kept.tail.push([this.#nextNumber, ids]);
      kept.tailIds += ids;
      written.set(
        tailKey(this.#nextNumber++),
        encodeSegmentRecord({ kind: 'tail', space, ids: changed.map(([id]) => id) }),
      );
      if (!overlay.spacesWithRemains.has(space)) continue;
      kept.hasRemains = true;
      if (this.#writing?.space === space) this.#writing.hasRemains = true;
    }
    this.#newHeads.clear();
    for (const key of this.#unusedKeys.splice(0)) overlay.segmentRecords.set(key, undefined);
    for (const [key, bytes] of written) overlay.segmentRecords.set(key, bytes);
    for (const file of this.#unusedFiles.splice(0)) this.#unusedAfterCommit.push(file);
    for (const space of overlay.memories.keys()) this.#noteChange(spaces.get(space));
    this.#look();
  }

  /** The overlay of the last `committing` is durable. */
  committed(): void {
    for (const file of this.#unusedAfterCommit.splice(0)) this.#removable.add(file);
    this.#removeFiles().catch(() => undefined);
  }

  /** Must be called when a space is deleted or removed, which a commit follows. */
  spaceRemoved(space: SpaceId): void {
    this.#drop(space);
    this.#candidates.delete(space);
  }

  /** Removes the files that may have words of memories whose removal is committed. New ones follow. */
  async purge(): Promise<void> {
    const { spaces, askForCommit, flush } = this.#parts;
    for (const [space, { hasRemains }] of this.#kept) {
      const isWritingRemains = this.#writing?.space === space && this.#writing.hasRemains;
      if (!hasRemains && !isWritingRemains) continue;
      this.#drop(space);
      this.#noteChange(spaces.get(space));
    }
    if (this.#writing?.isCancelled === true) await this.#writing.done;
    if (this.#unusedFiles.length > 0) askForCommit();
    await flush();
    await this.#removeFiles();
    this.#lookLater();
  }

  /** Writes the segments that shorten the next start, for a few seconds at most. Must be followed by a commit. */
  async close(): Promise<void> {
    const { clock } = this.#parts;
    this.#isClosed = true;
    this.#parts.files.hurry?.();
    this.#cancelTimer?.();
    const endMs = nowMs(clock) + closeWithinMs;
    // The commit that follows reports a failure.
    await this.#parts.flush().catch(() => undefined);
    for (const space of this.#kept.keys()) this.#noteChange(this.#parts.spaces.get(space));
    do {
      await this.#writing?.done;
      if (nowMs(clock) < endMs) this.#begin(Infinity);
    } while (this.#writing !== undefined);
  }

  /** After the last commit. */
  async closed(): Promise<void> {
    this.committed();
    await this.#removeFiles().catch(() => undefined);
  }

  #isDue({ space, memories }: SpaceState, isAtRest: boolean): boolean {
    const { tailMin } = this.#parts;
    const kept = this.#kept.get(space);
    const tail = kept?.file === undefined ? memories : kept.tailIds;
    if (this.#isClosed) return isDueAtStop(tail, memories, tailMin);
    return isDue(tail, memories, tailMin, isAtRest, kept?.file?.file ?? 0);
  }

  #noteChange(state: SpaceState | undefined): void {
    if (state !== undefined && this.#isDue(state, true)) this.#candidates.set(state.space, nowMs(this.#parts.clock));
  }

  #look(): void {
    if (this.#isClosed) return;
    this.#begin(nowMs(this.#parts.clock) - quietMs);
    this.#lookLater();
  }

  #lookLater(): void {
    if (this.#candidates.size === 0 || this.#isClosed) return;
    this.#cancelTimer ??= after(this.#parts.clock, quietMs / 2, () => {
      this.#cancelTimer = undefined;
      this.#look();
    });
  }

  /** @param quietSinceMs Spaces that have not changed after this time are at rest. */
  #begin(quietSinceMs: number): void {
    const { spaces, clock, countsOf, hasPending } = this.#parts;
    if (this.#writing !== undefined || nowMs(clock) < this.#notBeforeMs) return;
    for (const [space, changedMs] of this.#candidates) {
      const state = spaces.get(space)!;
      const isAtRest = changedMs <= quietSinceMs;
      if (!this.#isDue(state, isAtRest)) {
        if (isAtRest) this.#candidates.delete(space);
        continue;
      }
      // The tail begins with the next commit. A forgotten memory that readers still see would outlast a purge.
      if (hasPending(space) || showsRemoved(state)) continue;
      const { table } = state.index;
      // Its image would apply in one turn all changes that have waited for the last segment, or for a recall.
      if (table !== undefined && isSlowToApply(table) && !this.#isClosed) continue;
      this.#candidates.delete(space);
      if (table === undefined || !state.fitsSegment || countsOf(state) === undefined) continue;
      const writing: Writing = (this.#writing = { space, isAtRest, isCancelled: false, hasRemains: false });
      writing.done = this.#write(state, table, writing).then(() => {
        this.#writing = undefined;
        this.#look();
      });
      return;
    }
  }

  async #write(state: SpaceState, table: GuardedTable, writing: Writing): Promise<void> {
    const { space } = state;
    const kept = this.#kept.get(space) ?? { file: undefined, tail: [], tailIds: 0, hasRemains: false };
    this.#kept.set(space, kept);
    const [number, replacedParts] = [this.#nextNumber++, kept.tail.length];
    try {
      const file = await writeSegment(this.#parts, number, state, table, writing);
      if (file !== undefined && !writing.isCancelled) {
        this.#discard(kept, replacedParts);
        [kept.file, kept.hasRemains] = [file, writing.hasRemains];
        this.#newHeads.add(space);
        return this.#parts.askForCommit();
      }
    } catch (error) {
      this.#notBeforeMs = nowMs(this.#parts.clock) + retryAfterMs;
      this.#parts.onProblem(space, `it cannot be written: ${(error as Error).message}`);
    }
    if (kept.file === undefined && this.#kept.get(space) === kept) this.#drop(space);
    this.#noteChange(this.#parts.spaces.get(space));
    this.#removable.add(number);
    await this.#removeFiles().catch(() => undefined);
  }

  #drop(space: SpaceId): void {
    const kept = this.#kept.get(space);
    if (kept === undefined) return;
    if (this.#writing?.space === space) {
      this.#writing.isCancelled = true;
      this.#writing.onCancel?.();
    }
    this.#discard(kept, kept.tail.length);
    this.#unusedKeys.push(headKey(space));
    this.#kept.delete(space);
    this.#newHeads.delete(space);
  }

  /** The next commit gives up the file and the first parts of the tail. */
  #discard(kept: KeptSegment, parts: number): void {
    if (kept.file !== undefined) this.#unusedFiles.push(kept.file.file);
    for (const [number, ids] of kept.tail.splice(0, parts)) {
      this.#unusedKeys.push(tailKey(number));
      kept.tailIds -= ids;
    }
  }

  /** Each commit calls it, and a large file takes longer than that. */
  #removeFiles(): Promise<void> {
    this.#removing = this.#removing.catch(() => undefined).then(() => this.#removeEach());
    return this.#removing;
  }

  async #removeEach(): Promise<void> {
    for (const file of this.#removable) {
      await this.#parts.files.remove(file);
      this.#removable.delete(file);
    }
  }
}

/** A put also removes the version before it, which costs a start next to nothing. */
function idsToIndex(records: readonly (readonly [MemoryId, PendingRecord])[]): number {
  let count = 0;
  for (const [id, { kind }] of records) if (kind !== 'removed' || !isVersion(id)) count++;
  return count;
}

/** A character takes two bytes. */
function isSlowToApply({ isCatchingUp, waitingBytes }: GuardedTable): boolean {
  return isCatchingUp || waitingBytes > 2 * weightAtOnce;
}

function showsRemoved({ held }: SpaceState): boolean {
  return held !== undefined && [...held.values()].some(({ shown, stored }) => shown !== undefined && shown !== stored);
}
