/**
 * Takes the effects of unconfirmed entries out of a snapshot. Its receiver would show them, and could not take them back. It gets these
 * entries from the log instead, and hides them like any other replica.
 *
 * Where an entry has destroyed a memory, the snapshot has neither. The entry decides the state by itself when it arrives. If it is
 * lost with this node, the receiver asks the next primary for another snapshot.
 */
import { isDeepStrictEqual } from 'node:util';
import type { MemoryId, SpaceId } from '@engram/kernel';
import type { ConflictOperation, Memory, MemoryStore, Operation, SnapshotPart, SpacePolicy } from '@engram/memory';
import { deletionOperation, spaceOfOperation, versionOfReceipt } from '@engram/memory/internal/node';

/** An entry that the store has applied, and that is not confirmed. */
export interface PendingEntry {
  readonly operation: Operation;
  /** Its place in the log. `Infinity` while it waits to be appended again, and undefined if the place is unknown. */
  readonly seq: number | undefined;
  /** Whether this process has applied it at that place, so that the entries before it are known. */
  readonly isTraced: boolean;
  /** Whether the store holds its id, so that readers see the state before it. */
  readonly isHeld: boolean;
  /** The policy that it has replaced, if it is a policy and that is known. */
  readonly earlierPolicy?: SpacePolicy | undefined;
  /** Whether it may have deleted its space. */
  readonly mayDelete: boolean;
}

type Store = Pick<MemoryStore, 'deletedSpaces' | 'readSnapshot'> &
  Partial<Pick<MemoryStore, 'held' | 'lookup' | 'space'>>;

/** The pending entries of a space in the order in which they were applied, split at the position of the snapshot. */
interface Split {
  readonly covered: PendingEntry[];
  readonly later: PendingEntry[];
}

interface SpaceEntries {
  readonly byId: Map<MemoryId, Split>;
  readonly policies: Split;
  /** Whether an entry after the position may have deleted the space. */
  mayBeDeleted: boolean;
}

export class ConfirmedSnapshot {
  readonly #store: Store;
  readonly #spaces = new Map<SpaceId, SpaceEntries>();
  readonly #states = new Map<SpaceId, Map<MemoryId, Memory | undefined>>();

  /** Is valid until the store changes. @param seq The position of the snapshot. */
  constructor(store: Store, pending: Iterable<PendingEntry>, seq: number) {
    this.#store = store;
    // An entry whose place is unknown stays in the snapshot, because it may not follow.
    for (const entry of pending) this.#add(entry, (entry.seq ?? 0) > seq);
    for (const [space, { byId }] of this.#spaces) {
      const ids = [...byId].filter(([id, split]) => split.later.length > 0 && !this.#wasForgotten(space, id, split));
      this.#states.set(space, new Map(ids.map(([id, split]) => [id, this.#memoryAt(space, id, split)])));
    }
  }

  read(spaces: readonly SpaceId[], cursor: string, bytesMax: number): SnapshotPart {
    const part = this.#store.readSnapshot(spaces, cursor, bytesMax, this.#states);
    if (this.#spaces.size === 0) return part;
    return { ...part, operations: part.operations.flatMap((operation) => this.#confirmed(operation) ?? []) };
  }

  /** Whether an operation that was read from the store has nothing of the later entries. */
  isConfirmed(operation: Operation): boolean {
    const id = idOf(operation);
    if (id !== undefined) return this.#states.get(spaceOfOperation(operation))?.has(id) !== true;
    return this.#confirmed(operation) === operation;
  }

  #add(entry: PendingEntry, isLater: boolean): void {
    const { operation } = entry;
    const [space, id] = [spaceOfOperation(operation), idOf(operation)];
    if ((operation.generation ?? 0) < (this.#store.deletedSpaces?.get(space)?.generation ?? 0)) return;
    const entries = this.#spaces.get(space) ?? { byId: new Map(), policies: newSplit(), mayBeDeleted: false };
    this.#spaces.set(space, entries);
    entries.mayBeDeleted ||= isLater && entry.mayDelete;
    if (operation.kind === 'delete-space') return;
    if (id !== undefined && !entries.byId.has(id)) entries.byId.set(id, newSplit());
    const split: Split = id === undefined ? entries.policies : entries.byId.get(id)!;
    (isLater ? split.later : split.covered).push(entry);
  }

  /** Whether the id has a tombstone that no later entry has made. A tombstone keeps the time of the first forget. */
  #wasForgotten(space: SpaceId, id: MemoryId, { covered, later }: Split): boolean {
    const found = this.#store.lookup!(space, id);
    if (found.kind !== 'forgotten') return false;
    if (covered.some(({ operation }) => operation.kind === 'forget')) return true;
    return !later.some(({ operation }) => operation.kind === 'forget' && operation.atMs === found.atMs);
  }

  #memoryAt(space: SpaceId, id: MemoryId, { covered, later }: Split): Memory | undefined {
    // The snapshot can cover a write that is still hidden here, such as one that waits for this very replica.
    const last = covered.at(-1);
    if (last?.isTraced === true && 'memory' in last.operation) return last.operation.memory;
    const { held } = this.#store;
    const shown = later.some(({ isHeld }) => isHeld) ? held!.lookup(space, id) : undefined;
    return shown?.kind === 'memory' ? shown.memory : undefined;
  }

  #confirmed(operation: Operation): Operation | undefined {
    const space = spaceOfOperation(operation);
    const entries = this.#spaces.get(space);
    if (entries === undefined) return operation;
    switch (operation.kind) {
      case 'delete-space': {
        if (!this.#isDeletionPending(space, entries)) return operation;
        const generation = operation.generation - 1;
        return generation === 0 ? undefined : deletionOperation(space, { generation, atMs: 0 });
      }
      case 'set-space-policy': {
        if (this.#isDeletionPending(space, entries)) return undefined;
        const policy = policyAt(operation.policy, entries.policies);
        // The entry may be lost with this node. It may then still take effect, which a policy that nobody has set must not.
        if (policy === undefined) return { ...operation };
        return isDeepStrictEqual(policy, operation.policy) ? operation : { ...operation, policy };
      }
      case 'conflict':
        return this.#conflictAt(operation, entries);
      case 'store':
        return operation;
      case 'forget': {
        const version = versionOfReceipt(operation.id);
        const isItsWrite = ({ operation: write }: PendingEntry): boolean =>
          write.kind === 'store' || (write.kind === 'forget' && write.idempotency?.key === operation.idempotency?.key);
        return version && entries.byId.get(version)?.later.some(isItsWrite) ? undefined : operation;
      }
    }
  }

  /** A deletion can be appended twice. The second one is harmless if the space has something confirmed since the first. */
  #isDeletionPending(space: SpaceId, { mayBeDeleted, policies }: SpaceEntries): boolean {
    if (!mayBeDeleted) return false;
    const { memories = 0, forgotten = 0, policy = {} } = this.#store.space!(space) ?? {};
    const leftOut = [...this.#states.get(space)!.values()].filter((memory) => memory === undefined).length;
    return memories + forgotten <= leftOut && Object.keys(policyAt(policy, policies) ?? {}).length === 0;
  }

  #conflictAt(conflict: ConflictOperation, { byId }: SpaceEntries): Operation | undefined {
    const { space, id } = conflict.memory;
    const states = this.#states.get(space)!;
    if (!states.has(id)) return conflict;
    const later = byId.get(id)!.later.flatMap(({ operation }) => (operation.kind === 'conflict' ? [operation] : []));
    const memory = states.get(id) ?? conflict.memory;
    const following = [memory, ...later.flatMap((each) => [each.memory, ...each.others])];
    const others = [conflict.memory, ...conflict.others].filter(
      (other) => !following.some((one) => isDeepStrictEqual(one, other)),
    );
    if (others.length === 0) return undefined;
    const { decision, ...rest } = conflict;
    const isDecidedLater = later.some((each) => each.decision?.number === decision?.number);
    return { ...rest, memory, others, ...(decision && !isDecidedLater && { decision }) };
  }
}

const newSplit = (): Split => ({ covered: [], later: [] });

/** Undefined if the policy before the later entries is unknown. */
function policyAt(stored: SpacePolicy, { later }: Split): SpacePolicy | undefined {
  const last = later.at(-1)?.operation;
  if (last?.kind !== 'set-space-policy' || !isDeepStrictEqual(last.policy, stored)) return stored;
  return later[0]!.isTraced ? (later[0]!.earlierPolicy ?? {}) : undefined;
}

export function idOf(operation: Operation): MemoryId | undefined {
  if (operation.kind === 'forget') return operation.id;
  return 'memory' in operation ? operation.memory.id : undefined;
}
