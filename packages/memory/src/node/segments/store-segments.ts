import type { SpaceId } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import type { Committer } from '../database/committer.js';
import type { StoreDatabase } from '../database/database.js';
import type { ExpiryTimes } from '../expiry-times.js';
import type { StoreIndexes } from '../recall/recall-indexes.js';
import { deletionFingerprint, policyFingerprint, without, type RecordDigests } from '../digests/record-digests.js';
import type { SpaceState } from '../spaces/space-state.js';
import type { SpaceTable } from '../spaces/space-table.js';
import type { ResolvedStoreOptions } from '../store-options.js';
import { writeFile, type FileJob, type FileWrite, type FileWriteHost } from './file-write.js';
import { loadSegments } from './load-segments.js';
import type { SegmentFiles } from './segment-files.js';
import { SegmentKeeper } from './segment-keeper.js';
import type { SpaceCounts } from './segment-records.js';
import type { SegmentsAhead } from './segments-ahead.js';

export interface StoreParts {
  readonly database: StoreDatabase;
  readonly options: ResolvedStoreOptions;
  readonly ahead: SegmentsAhead;
  readonly committer: Committer;
  readonly spaces: SpaceTable;
  readonly indexes: StoreIndexes;
  readonly digests: RecordDigests;
  readonly expiryTimes: ExpiryTimes;
  generationOf(space: SpaceId): number;
  /** Whether the space has damage, or a digest that damage has left wrong. */
  isInDoubt(space: SpaceId): boolean;
  askForCommit(): void;
}

/** Restores the spaces that have a segment. Undefined for a database without segments. */
export function openSegments(store: StoreParts): SegmentKeeper | undefined {
  const { database, options, committer, spaces, digests, expiryTimes } = store;
  const { ram, onSegmentProblem: onProblem = () => undefined } = options;
  if (database.segments === undefined) return undefined;
  const { files } = database.segments;
  const loaded = loadSegments({
    database,
    spaces,
    digests,
    expiryTimes,
    ahead: store.ahead,
    onLoaded: (bytes) => store.indexes.added(bytes),
    onUnusable: (space, reason) => onProblem(space, `it cannot be used: ${reason}`),
  });
  return new SegmentKeeper(
    {
      files,
      spaces,
      expiryTimes,
      clock: options.clock ?? backgroundClock,
      tailMin: options.segmentFromMemories,
      countsOf: (state) => (store.isInDoubt(state.space) ? undefined : countsOf(state, store)),
      hasPending: (space) => committer.overlay.memories.has(space),
      hasRoomFor: (bytes) => ram === undefined || bytes <= ram.limitBytes / (ram.shortage === undefined ? 8 : 64),
      until: (isOver) => store.indexes.pace.until(isOver),
      startThread: (job, host) => onThread(store, files, job, host),
      askForCommit: store.askForCommit,
      flush: () => committer.flush(),
      onProblem,
    },
    loaded,
  );
}

/** An index thread shows that threads work here, and have the RAM. */
function onThread(store: StoreParts, files: SegmentFiles, job: FileJob, host: FileWriteHost): FileWrite | undefined {
  if (store.indexes.pace.thread?.isReady !== true || files.place === undefined) return undefined;
  const writeHere = (): FileWrite => writeFile(files, job, host);
  return store.options.recallThreads?.startWriter?.(job, { ...host, place: files.place(), writeHere });
}

function countsOf(state: SpaceState, { digests, generationOf }: StoreParts): SpaceCounts {
  const { space, memories, bytes, forgotten } = state;
  const generation = generationOf(space);
  const deletion = generation === 0 ? 0 : deletionFingerprint(space, generation);
  const digest = without(without(digests.ofSpace(space), policyFingerprint(space, state.record().policy)), deletion);
  return { memories, bytes, forgotten, digest };
}
