/**
 * A primary applies a deletion before a quorum has it, and cannot take it back. So it first commits an *intent*, which every later
 * primary finds and completes before it takes another write of the space.
 *
 * An intent is a tombstone with a reserved id and a negated time, which no client can write. Logs, snapshots and repairs carry it
 * in any format, earlier releases store it without effect, and the deletion removes it. A second tombstone cancels it.
 */
import type { MemoryId, SpaceId } from '@engram/kernel';
import type { MemoryStore, Operation } from '@engram/memory';

type Forget = Extract<Operation, { kind: 'forget' }>;
type Store = Pick<MemoryStore, 'lookup'>;

const prefix = ':deleting:';

const idOf = (number: number): MemoryId => `${prefix}${number}` as MemoryId;
const cancelledId = (id: MemoryId): MemoryId => `${id}:cancelled` as MemoryId;

export function isIntent(operation: Operation): operation is Forget {
  return operation.kind === 'forget' && operation.atMs < 0 && operation.id.startsWith(prefix);
}

/** The next intent of a space, without its generation. */
export function newIntent(store: Store, space: SpaceId, nowMs: number): Operation {
  let number = 1;
  while (store.lookup(space, idOf(number)).kind !== 'absent') number++;
  return { kind: 'forget', space, id: idOf(number), atMs: -nowMs };
}

/** When the last deletion of the space began that was not cancelled. Undefined without one. */
export function intentTime(store: Store, space: SpaceId): number | undefined {
  let atMs: number | undefined;
  for (let number = 1; ; number++) {
    const found = store.lookup(space, idOf(number));
    if (found.kind === 'absent') return atMs;
    if (found.kind !== 'forgotten' || found.atMs >= 0) continue;
    if (store.lookup(space, cancelledId(idOf(number))).kind !== 'forgotten') atMs = -found.atMs;
  }
}

/** The same tombstone, which deletes nothing where it is new. */
export function withoutEffect(intent: Forget): Operation {
  return { ...intent, atMs: 0 };
}

/** Cancels an intent where it was applied. */
export function cancellationOf(intent: Forget): Operation {
  return { ...intent, id: cancelledId(intent.id), atMs: 0 };
}
