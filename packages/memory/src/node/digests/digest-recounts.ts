import type { Clock, MemoryId, SpaceId } from '@engram/kernel';
import type { RecordDigests } from './record-digests.js';
import type { RecordFingerprint } from './record-fingerprints.js';
import type { SpaceState } from '../spaces/space-state.js';

export interface DigestRecountParts {
  readonly digests: RecordDigests;
  readonly clock: Clock;
  fingerprints(space: SpaceId, after: string, limit: number): readonly RecordFingerprint[];
  sizeOf(space: SpaceId): Pick<SpaceState, 'memories' | 'bytes'> | undefined;
  /** Whether records of the space are known to be damaged. A sum would leave them out. */
  hasDamage(space: SpaceId): boolean;
  isClosed(): boolean;
}

export const recountedPerTurn = 512;
const bytesPerTurn = 2 ** 20;

/**
 * Sums up spaces again that have lost a damaged record: its fingerprint came from its checksum, which may be the damaged part.
 * A large space takes many turns, between which it may change.
 */
export class DigestRecounts {
  readonly #parts: DigestRecountParts;
  /** With the last id that was counted. */
  readonly #owed = new Map<SpaceId, MemoryId | undefined>();
  #isScheduled = false;

  constructor(parts: DigestRecountParts) {
    this.#parts = parts;
  }

  /** The digest of the space is wrong by an unknown amount. */
  owe(space: SpaceId): void {
    this.#owed.set(space, undefined);
  }

  isOwed(space: SpaceId): boolean {
    return this.#owed.has(space);
  }

  /** Must be called when damage is found. */
  restart(space: SpaceId): void {
    if (this.#owed.has(space)) this.owe(space);
  }

  forget(space: SpaceId): void {
    this.#owed.delete(space);
  }

  /** Must be called after changes. Does the work of one turn, unless that is done already. */
  advance(): void {
    if (this.#owed.size === 0 || this.#isScheduled || this.#parts.isClosed()) return;
    const space = [...this.#owed.keys()].find((each) => !this.#parts.hasDamage(each));
    if (space === undefined) return;
    try {
      this.#countSome(space);
    } catch {
      // Other damage, such as that of a tombstone. The wrong digest only makes replicas compare their records.
      this.forget(space);
    }
    this.#isScheduled = true;
    this.#parts.clock.soon(() => {
      this.#isScheduled = false;
      this.advance();
    });
  }

  #countSome(space: SpaceId): void {
    const { digests, fingerprints, sizeOf, hasDamage } = this.#parts;
    const { memories = 0, bytes = 0 } = sizeOf(space) ?? {};
    const fitting = Math.floor((bytesPerTurn * (memories + 1)) / Math.max(1, bytes));
    // The first page must have both the deletion and the policy.
    const limit = Math.max(2, Math.min(recountedPerTurn, fitting));
    const after = this.#owed.get(space);
    const page = fingerprints(space, after ? `${space} ${after}` : '', limit);
    if (hasDamage(space)) return;
    if (after === undefined) digests.beginRecount(space);
    for (const { id, fingerprint } of page) digests.recounted(space, id, fingerprint);
    if (page.length === limit) return void this.#owed.set(space, page.at(-1)!.id);
    digests.endRecount(space);
    this.#owed.delete(space);
  }
}
