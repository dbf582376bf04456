import type { MemoryId, SpaceId } from '@engram/kernel';
import { isVersion } from '../keyed/version-ids.js';
import { idInConflict } from '../conflict-table.js';
import { inGeneration, type ConflictOperation, type Operation } from '../records/operation.js';
import type { PendingRecord } from '../database/overlay.js';
import { deletionFingerprint, memoryFingerprint, policyFingerprint, tombstoneFingerprint } from './record-digests.js';
import type { SnapshotSource } from '../snapshot.js';
import { deletionOperation } from '../erasure/space-deletions.js';
import type { LookupResult } from '../store-contract.js';

/** A record as other replicas compare it. Equal records have equal fingerprints. */
export interface RecordFingerprint {
  readonly space: SpaceId;
  readonly id: MemoryId;
  readonly fingerprint: number;
  /** Whether the id was forgotten. */
  readonly isForgotten: boolean;
}

/** Stand for the deletions and the policy of a space. They sort before every id, and are none. */
const deletionId = '!deleted' as MemoryId;
const policyId = '!policy' as MemoryId;

/** See `MemoryStore.fingerprints`. */
export function recordFingerprints(
  source: Pick<SnapshotSource, 'database' | 'pendingOf' | 'policyOf' | 'deletionOf'>,
  spaces: readonly SpaceId[],
  after: string,
  limit: number,
): readonly RecordFingerprint[] {
  const [lastSpace = '', lastId = ''] = after.split(' ');
  const page: RecordFingerprint[] = [];
  for (const space of [...spaces].sort()) {
    if (space < lastSpace) continue;
    const last = space === lastSpace ? lastId : '';
    const settings = settingsOf(source, space).filter(({ id }) => id > last);
    for (const records of [settings, recordsOf(source, space, last > policyId ? (last as MemoryId) : undefined)])
      for (const record of records) {
        if (page.length === limit) return page;
        page.push(record);
      }
  }
  return page;
}

function settingsOf(source: Pick<SnapshotSource, 'policyOf' | 'deletionOf'>, space: SpaceId): RecordFingerprint[] {
  const generation = source.deletionOf(space)?.generation;
  return [
    { space, id: deletionId, fingerprint: generation ? deletionFingerprint(space, generation) : 0, isForgotten: true },
    { space, id: policyId, fingerprint: policyFingerprint(space, source.policyOf(space) ?? {}), isForgotten: false },
  ].filter(({ fingerprint }) => fingerprint !== 0);
}

/** See `MemoryStore.read`. */
export function readRecords(
  records: readonly Pick<RecordFingerprint, 'space' | 'id'>[],
  {
    policyOf,
    deletionOf,
    marksOf,
  }: Pick<SnapshotSource, 'policyOf' | 'deletionOf'> & Partial<Pick<SnapshotSource, 'marksOf'>>,
  lookup: (space: SpaceId, id: MemoryId) => LookupResult,
  conflictOf: (space: SpaceId, id: MemoryId) => ConflictOperation | undefined,
): readonly Operation[] {
  return records.flatMap(({ space, id }) => {
    const operation = read(space, id);
    return operation ? [inGeneration(operation, deletionOf(space)?.generation ?? 0)] : [];
  });

  function read(space: SpaceId, id: MemoryId): Operation | undefined {
    const [deletion, policy] = [deletionOf(space), policyOf(space)];
    if (id === deletionId) return deletion && deletionOperation(space, deletion);
    // Even an empty policy would create a space that was deleted since the comparison.
    if (id === policyId) return policy && { kind: 'set-space-policy', space, policy };
    const inConflict = idInConflict(id);
    if (inConflict !== undefined) return conflictOf(space, inConflict);
    const found = lookup(space, id);
    if (found.kind === 'absent' || found.kind === 'damaged') return undefined;
    // The retry of any other write finds its id.
    const idempotency = isVersion(id) && marksOf?.(space)(found.kind === 'memory' ? 'store' : 'forget', id);
    const mark = idempotency ? { idempotency } : {};
    return found.kind === 'memory'
      ? { kind: 'store', memory: found.memory, ...mark }
      : { kind: 'forget', space, id, atMs: found.atMs, ...mark };
  }
}

/** Merges three sources that are sorted by id. A pending record replaces the stored one. */
function* recordsOf(
  { database, pendingOf }: Pick<SnapshotSource, 'database' | 'pendingOf'>,
  space: SpaceId,
  after: MemoryId | undefined,
): Iterable<RecordFingerprint> {
  const pending = pendingOf(space, after);
  const isPending = new Set(pending.map(([id]) => id));
  const memory = (id: MemoryId, bytes: Uint8Array): RecordFingerprint => ({
    space,
    id,
    fingerprint: memoryFingerprint(space, id, bytes),
    isForgotten: false,
  });
  const tombstone = (id: MemoryId): RecordFingerprint => ({
    space,
    id,
    fingerprint: tombstoneFingerprint(space, id),
    isForgotten: true,
  });
  yield* inOrder(
    map(pending, ([id, record]) => fromPending(id, record)),
    inOrder(
      map(database.memoriesOf(space, after), ({ id, bytes }) => (isPending.has(id) ? undefined : memory(id, bytes))),
      map(database.tombstonesOf(space, after), ({ id }) => (isPending.has(id) ? undefined : tombstone(id))),
    ),
  );

  function fromPending(id: MemoryId, record: PendingRecord): RecordFingerprint | undefined {
    if (record.kind === 'removed') return undefined;
    return record.kind === 'memory' ? memory(id, record.bytes) : tombstone(id);
  }
}

function* map<T, Result>(items: Iterable<T>, into: (item: T) => Result | undefined): Iterable<Result> {
  for (const item of items) {
    const result = into(item);
    if (result !== undefined) yield result;
  }
}

function* inOrder(a: Iterable<RecordFingerprint>, b: Iterable<RecordFingerprint>): Iterable<RecordFingerprint> {
  const others = b[Symbol.iterator]();
  let other = others.next();
  try {
    for (const one of a) {
      for (; other.done !== true && other.value.id < one.id; other = others.next()) yield other.value;
      yield one;
    }
    for (; other.done !== true; other = others.next()) yield other.value;
  } finally {
    // An iteration of the database keeps a transaction open until it ends.
    others.return?.();
  }
}
