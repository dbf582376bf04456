import { EngramError, type Clock, type SpaceId } from '@engram/kernel';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { backgroundClock } from '@engram/kernel/internal/node';
import type { Memory } from '../../core/memory.js';
import { clearWordCaches } from '../../core/text/word-caches.js';
import type { StoreDatabase } from '../database/database.js';
import { clearRecentSlots } from '../keyed/version-ids.js';
import type { IndexingPace } from '../recall/indexing-pace.js';
import type { IndexingThread } from '../recall/indexing-thread.js';
import type { PooledRecalls } from '../recall/pooled-recalls.js';
import type { SegmentKeeper } from '../segments/segment-keeper.js';
import type { SpaceTable } from '../spaces/space-table.js';

/** How the file of a store is used, in bytes. */
export interface StoreUsage {
  /** The pages with records. A purge needs at most this much for its copy. */
  readonly usedBytes: number;
  /** The free pages, which later commits use before the file grows. */
  readonly reusableBytes: number;
  /** The size of the copy that a purge is making. */
  readonly copiedBytes: number;
}

/** Takes forgotten memories off the disk of a store, while it is read and written. */
export interface StorePurge {
  /** Whether something was forgotten or removed since the last `run` began. It is known after a restart and a crash too. */
  readonly isOwed: boolean;
  /**
   * Rewrites the file of the store without what has been forgotten so far, and rebuilds the indexes that are mostly empty. A crash at
   * any point loses nothing. Without room for a copy of the remaining memories, the file is cleared in place and does not shrink.
   *
   * @param mustShrink Fails with `disk_full` instead, for a caller that can make room.
   * @throws EngramError `disk_full`, `internal`, `shutting_down`; the reason of the signal
   */
  run(signal?: AbortSignal, mustShrink?: boolean): Promise<void>;
  /** Undefined if the database cannot tell. @internal */
  usage(): StoreUsage | undefined;
}

export interface StorePurgeParts {
  readonly database: StoreDatabase;
  readonly spaces: SpaceTable;
  readonly segments: Pick<SegmentKeeper, 'purge' | 'hasRemains'> | undefined;
  readonly pace: Pick<IndexingPace, 'allCaughtUp' | 'until'>;
  readonly indexing: Pick<IndexingThread, 'end'>;
  readonly clock: Clock | undefined;
  readonly pool: Pick<PooledRecalls, 'endThreads' | 'withFileClosed'>;
  /** @throws EngramError `shutting_down` */
  flush(): Promise<void>;
  /** The memories of a space, a few at a time. Each page is read when it is asked for. */
  pagesOf(space: SpaceId): Iterable<readonly Memory[]>;
}

/** Characters of text that are indexed, or spaces that are looked at, in one turn of the event loop. */
const charactersPerTurn = 32_768;
const spacesPerTurn = 4_096;

export function storePurgeOf(parts: StorePurgeParts): StorePurge {
  const { database } = parts;
  let latest: Promise<unknown> = Promise.resolve();
  const run = async (signal: AbortSignal, mustShrink: boolean): Promise<void> => {
    await finishDeletions(parts, signal);
    await sweepIndexes(parts, signal);
    // Before the rewrite, because that ends the debt.
    await parts.segments?.purge();
    const rewrite = async (): Promise<void> => database.rewrite?.(signal, !mustShrink);
    await parts.pool.withFileClosed(rewrite);
    await rebuildIndexes(parts, signal);
    await Promise.all([parts.pool.endThreads(), parts.indexing.end()]);
  };
  return {
    get isOwed() {
      // A forget between the purge of the segments and the rewrite leaves its words only in a segment.
      return database.hasRemains === true || parts.segments?.hasRemains === true;
    },
    usage: () => database.usage?.(),
    async run(signal = new AbortController().signal, mustShrink = false) {
      checkNoOptions('purge.run', signal);
      const next = latest.then(() => run(signal, mustShrink));
      latest = next.catch(() => undefined);
      return next;
    },
  };
}

/** Each commit removes a part of what deleted spaces have left, and prepares the next. */
async function finishDeletions({ database, flush }: StorePurgeParts, signal: AbortSignal): Promise<void> {
  do {
    signal.throwIfAborted();
    await flush();
  } while (database.hasDeletedRecords === true);
  await flush();
}

/** Afterwards no index has a word or a posting of a memory that was removed before. */
async function sweepIndexes(
  { spaces, pace, clock = backgroundClock }: StorePurgeParts,
  signal: AbortSignal,
): Promise<void> {
  let seen = 0;
  for (const state of spaces.values()) {
    const isSwept = state.sweepIndex();
    await pace.until(() => signal.aborted || isSwept());
    if (++seen % spacesPerTurn === 0) await new Promise<void>((resolve) => clock.soon(resolve));
    signal.throwIfAborted();
  }
}

async function rebuildIndexes(
  { spaces, pagesOf, pace, clock = backgroundClock }: StorePurgeParts,
  signal: AbortSignal,
): Promise<void> {
  let characters = 0;
  const spend = async (more: number): Promise<void> => {
    if ((characters += more) < charactersPerTurn) return;
    characters = 0;
    await pace.allCaughtUp(signal);
    await new Promise<void>((resolve) => clock.soon(resolve));
    signal.throwIfAborted();
  };
  // A text that is still being removed would bring its words back.
  await pace.allCaughtUp(signal);
  signal.throwIfAborted();
  clearWordCaches();
  clearRecentSlots();
  for (const state of spaces.values()) {
    try {
      if (state.isSparse) for (const length of state.rebuildIndex(pagesOf(state.space))) await spend(length);
    } catch (error) {
      // The old index serves as well, and the next purge tries again.
      if (!(error instanceof EngramError) || error.details['damaged'] !== true) throw error;
    }
    await spend(state.index.renumber() + charactersPerTurn / spacesPerTurn);
  }
}
