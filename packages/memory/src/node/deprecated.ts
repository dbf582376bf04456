/** Names of release af5a3e8. */
import type { SpaceId } from '@engram/kernel';
import type { Operation } from './records/operation.js';
import type { IdempotencyRecord } from './records/record-codec.js';
import type { MemoryStore, SnapshotPart } from './store-contract.js';

/** @deprecated Use `SnapshotPart`. */
export type CopiedOut = SnapshotPart;

/** The deprecated methods of a store. The result of `openMemoryStore` has them; other implementations need not. */
export interface DeprecatedStoreMethods {
  /** @deprecated Use `checkCapacity`. */
  admit?(operation: Operation): void;
  /** @deprecated Use `readSnapshot`. */
  copyOut?(spaces: readonly SpaceId[], cursor: string, bytesMax: number): SnapshotPart;
  /** @deprecated Use `findIdempotencyRecord`. */
  idempotent?(key: string, nowMs: number): IdempotencyRecord | undefined;
}

export class StoreAliases {
  admit(this: MemoryStore, operation: Operation): void {
    this.checkCapacity(operation);
  }

  copyOut(this: MemoryStore, spaces: readonly SpaceId[], cursor: string, bytesMax: number): SnapshotPart {
    return this.readSnapshot(spaces, cursor, bytesMax);
  }

  idempotent(this: MemoryStore, key: string, nowMs: number): IdempotencyRecord | undefined {
    return this.findIdempotencyRecord(key, nowMs);
  }
}
