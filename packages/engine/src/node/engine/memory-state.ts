import { EngramError, type Hlc, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { LoggedOperation, MemoryStore, Operation } from '@engram/memory';
import { spaceOfOperation, decodeOperation, encodeOperation } from '@engram/memory/internal/node';
import type { AppliedEntry } from '@engram/replication/core';
import type {
  ReplicaContents,
  ReplicatedState,
  ReviewedState,
  StateSnapshot,
  StateStorage,
} from '@engram/cluster/internal/node';
import { ConfirmedSnapshot } from './confirmed-snapshot.js';
import type { DiskGuard } from '../disk/disk-guard.js';
import type { UnloggedStores } from '../provisional/unlogged-stores.js';
import type { LogWrite } from './commit-log.js';
import type { ReviewedOperations } from './review.js';
import { decodeChunk, encodeChunk } from './snapshot-chunk.js';
import type { UnconfirmedWrites } from './unconfirmed-writes.js';

/** What a `MemoryState` works with. */
export interface MemoryStateParts {
  readonly nodeId: NodeId;
  readonly store: Pick<
    MemoryStore,
    | 'applied'
    | 'backlog'
    | 'deletedSpaces'
    | 'digests'
    | 'fingerprints'
    | 'flush'
    | 'merge'
    | 'read'
    | 'readSnapshot'
    | 'removeSpace'
    | 'spaces'
  > &
    Partial<Pick<MemoryStore, 'held' | 'lookup' | 'space' | 'status'>>;
  /** Refuses stores that the disk has no room for. @internal */
  readonly disk?: Pick<DiskGuard, 'admit' | 'admitReplicated' | 'fits' | 'isWatching' | 'level'>;
  /** The partition of a space. */
  partitionOf(space: SpaceId): number;
  /** The spaces of a partition. @default found among all spaces of the store */
  spacesOf?(partition: number): readonly SpaceId[];
  /** Hands durable entries to the store, in log order and without gaps. Throws when the store refuses them. */
  apply(entries: readonly LoggedOperation[]): void;
  /** Compares operations of a diverged log with the store. Writes of the same ids wait until `release` is called. */
  review(operations: readonly Operation[], mayBeCommitted?: readonly boolean[]): Promise<ReviewedOperations>;
  /** Appends operations to the log as a write does. What they contradict becomes a conflict. */
  append(operations: readonly Operation[], mayBeCommitted?: boolean): Promise<void>;
  /** Reads all memories from the disk, to find those that are damaged. */
  readonly verify?: () => Promise<void>;
  /** Whether provisional writes wait for their primary. @internal */
  readonly hasUnsent?: (partition?: number) => boolean;
  /** Undefined on a node that takes no provisional writes. @internal */
  readonly unlogged?: () => UnloggedStores | undefined;
  /** Writes that may still vanish. A replica that got one outside the log would show it. @internal */
  readonly unconfirmed?: Pick<UnconfirmedWrites, 'hides' | 'pendingIn'>;
  /** Records a time stamp of another node, so that later stamps of this node are higher. */
  observe(hlc: Hlc): void;
}

/** The memories of a node as the state machine of its cluster. */
export class MemoryState implements ReplicatedState {
  readonly storage: StateStorage;
  readonly contents: ReplicaContents;
  readonly #parts: MemoryStateParts;
  /**
   * By the very bytes that go through the log, so that no operation is decoded twice, nor at all on the node that made
   * it.
   */
  readonly #decoded = new WeakMap<Uint8Array, Operation>();

  constructor(parts: MemoryStateParts) {
    this.#parts = parts;
    const { store } = parts;
    this.storage = {
      isSaturated: () => store.backlog().saturated,
      flush: () => store.flush(),
      problem: () => storeProblems[store.status?.().state ?? 'ok'],
      room: parts.disk,
      positions: () => store.applied.partitions,
    };
    this.contents = {
      digest: (partition) => store.digests.of(partition),
      marks: (partition) => store.digests.marksOf(partition),
      fingerprints: (partition, after, limit) =>
        store.fingerprints(this.#spacesOf(partition), after, limit).map(({ space, id, fingerprint, isForgotten }) => ({
          key: `${space} ${id}`,
          fingerprint,
          isTombstone: isForgotten,
        })),
      read: (partition, keys) => encodeChunk(this.#recordsOf(partition, keys)),
      append: (partition, part, areLater) => parts.append(this.#decode(partition, part), areLater),
      isMutable: (key) => key.endsWith(' !policy'),
      ...(parts.hasUnsent && { hasUnsent: parts.hasUnsent }),
      ...(parts.verify && { verify: parts.verify }),
    };
  }

  /** The operation that `payload`, these very bytes, encodes. */
  remember(payload: Uint8Array, operation: Operation): void {
    this.#decoded.set(payload, operation);
  }

  check(operation: Uint8Array): void {
    let decoded = this.#decoded.get(operation);
    if (decoded === undefined) this.#decoded.set(operation, (decoded = decodeOperation(operation)));
    if (decoded.kind === 'store') this.#parts.disk?.admitReplicated(operation.length, 1);
  }

  /** For a node alone. @throws EngramError `disk_full` if the disk has no room for the stores among the writes @internal */
  admit(writes: readonly LogWrite[]): void {
    let [bytes, count] = [0, 0];
    for (const { addsData, payload } of writes) {
      if (addsData !== true) continue;
      bytes += payload.length;
      count++;
    }
    if (count > 0) this.#parts.disk?.admit(bytes, count);
  }

  /** @internal */
  memoriesByPartition(): ReadonlyMap<number, number> {
    const counts = new Map<number, number>();
    for (const { space, memories } of this.#parts.store.spaces()) {
      const partition = this.#parts.partitionOf(space);
      counts.set(partition, (counts.get(partition) ?? 0) + memories);
    }
    return counts;
  }

  apply(entries: readonly AppliedEntry[]): void {
    entries.forEach(({ origin, hlc }, index) => {
      const next = entries.at(index + 1);
      const endsRun = next?.origin !== origin || next.hlc < hlc;
      if (endsRun && origin !== this.#parts.nodeId) this.#parts.observe(hlc);
    });
    this.#parts.apply(entries.map((entry) => this.#logged(entry)));
  }

  /** The same for a node alone, which has the operations at hand. */
  applyOperations(entries: readonly LoggedOperation[]): void {
    this.#parts.apply(entries);
  }

  async review(operations: readonly Uint8Array[], mayBeCommitted?: readonly boolean[]): Promise<ReviewedState> {
    const { operations: reviewed, release } = await this.#parts.review(operations.map(decodeOperation), mayBeCommitted);
    const entries = reviewed.map(({ operation, also }) => ({
      operation: encodeOperation(operation),
      ...(also && { also: encodeOperation(also) }),
    }));
    return { entries, release };
  }

  openSnapshot(partition: number, seq = Infinity): StateSnapshot {
    const spaces = this.#spacesOf(partition);
    return {
      read: (cursor, bytesMax) => {
        const { operations, next } = this.#confirmedAt(partition, seq).read(spaces, cursor, bytesMax);
        const unlogged = this.#parts.unlogged?.();
        const epoch = this.#parts.store.applied.partitions.get(partition)?.epoch;
        const logged = operations.filter((operation) => unlogged?.isLeftOut(operation, seq, epoch) !== true);
        return { bytes: encodeChunk(logged), next };
      },
    };
  }

  merge(partition: number, part: Uint8Array): void {
    const { store, disk } = this.#parts;
    const operations = this.#decode(partition, part);
    const isNew = (operation: Operation): boolean =>
      operation.kind === 'store' &&
      (disk?.level === 'ok' || store.lookup?.(operation.memory.space, operation.memory.id).kind === 'absent');
    const added = disk?.isWatching === true ? operations.filter(isNew).length : 0;
    if (added > 0) disk!.admitReplicated((part.length * added) / operations.length, added);
    const unlogged = this.#parts.unlogged?.();
    for (const operation of operations) unlogged?.delete(operation);
    store.merge(operations);
  }

  async remove(partition: number): Promise<boolean> {
    const spaces = this.#spacesOf(partition);
    for (const space of spaces) await this.#parts.store.removeSpace(space);
    return spaces.length > 0;
  }

  #logged({ lsn, hlc, partition, epoch, seq, operation: bytes }: AppliedEntry): LoggedOperation {
    const operation = bytes && (this.#decoded.get(bytes) ?? decodeOperation(bytes));
    // Replicas that are a little behind keep the bytes in memory for long; the decoded operation can go.
    if (bytes) this.#decoded.delete(bytes);
    return { lsn, hlc, partition, epoch, seq, operation, encoded: bytes };
  }

  #confirmedAt(partition: number, seq: number): ConfirmedSnapshot {
    const { store, unconfirmed } = this.#parts;
    return new ConfirmedSnapshot(store, unconfirmed?.pendingIn(partition) ?? [], seq);
  }

  /** Without those that an unconfirmed entry has changed. */
  #recordsOf(partition: number, keys: readonly string[]): readonly Operation[] {
    const records = keys.flatMap((key) => {
      const [space, id] = key.split(' ') as [SpaceId, MemoryId];
      const isLeftOut = this.#parts.partitionOf(space) !== partition || this.#parts.unconfirmed?.hides(space, id);
      return isLeftOut ? [] : [{ space, id }];
    });
    const confirmed = this.#confirmedAt(partition, -1);
    return this.#parts.store.read(records).filter((operation) => confirmed.isConfirmed(operation));
  }

  #decode(partition: number, part: Uint8Array): readonly Operation[] {
    const operations = decodeChunk(part);
    const stray = operations.map(spaceOfOperation).find((space) => this.#parts.partitionOf(space) !== partition);
    if (stray !== undefined)
      throw new EngramError(
        'invalid_argument',
        `a snapshot of partition ${partition} holds the space ${stray}, which belongs to partition ${this.#parts.partitionOf(stray)}`,
      );
    return operations;
  }

  /** With those that were deleted, of which other replicas must hear too. */
  #spacesOf(partition: number): readonly SpaceId[] {
    const deleted = this.#parts.store.deletedSpaces?.spacesOf(partition) ?? [];
    return [...new Set([...this.#existingSpacesOf(partition), ...deleted])];
  }

  #existingSpacesOf(partition: number): readonly SpaceId[] {
    if (this.#parts.spacesOf) return this.#parts.spacesOf(partition);
    return this.#parts.store
      .spaces()
      .map(({ space }) => space)
      .filter((space) => this.#parts.partitionOf(space) === partition);
  }
}

const storeProblems = { ok: undefined, stalled: 'its disk is full', failed: 'its store has failed' };
