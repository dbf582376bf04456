import { parseMemoryId, parseSpaceId, type SpaceId } from '@engram/kernel';
import { IdempotencyTable } from '../src/node/idempotency/idempotency-table.js';
import { StoredKeys } from '../src/node/idempotency/stored-keys.js';
import type { ForgetOperation } from '../src/node/records/operation.js';

export const travel = parseSpaceId('travel');

export function keyed(key: string, id: string, fingerprint = 'f', expiresAtMs = 1_000): ForgetOperation {
  return {
    kind: 'forget',
    space: travel,
    id: parseMemoryId(id),
    atMs: 0,
    idempotency: { key, fingerprint, expiresAtMs },
  };
}

/** A table of idempotency keys whose rows are in a Map. */
export class KeyTable {
  readonly rows = new Map<number, Uint8Array>();
  table!: IdempotencyTable;
  writesBlocks = true;
  generation = 0;
  reads = 0;
  lsn = 0;
  readonly #keysMax: number;
  #starts = 0;
  #records!: StoredKeys;
  #committing: Map<number, Uint8Array | undefined> | undefined;

  constructor(keysMax: number) {
    this.#keysMax = keysMax;
    this.open();
  }

  open(leavesOutDamaged = false): void {
    this.#records = new StoredKeys(
      {
        get: (row) => (this.reads++, this.rows.get(row)),
        all: (bytesMax) =>
          [...this.rows].sort(([a], [b]) => a - b).map(([row, bytes]) => [row, bytes.subarray(0, bytesMax)]),
      },
      () => this.writesBlocks,
      this.#starts++,
    );
    const generationOf = (_space: SpaceId): number => this.generation;
    this.table = new IdempotencyTable(this.#records, {
      keysMax: this.#keysMax,

      leavesOutDamaged,
      generationOf,
    });
  }

  note(operation: ForgetOperation, nowMs = 0): void {
    this.table.note(operation, ++this.lsn, BigInt(nowMs) << 16n);
  }

  beginCommit(): void {
    this.endCommit();
    this.#records.committing((this.#committing = new Map()));
  }

  endCommit(): void {
    for (const [row, bytes] of this.#committing ?? []) void (bytes ? this.rows.set(row, bytes) : this.rows.delete(row));
    this.#committing = undefined;
    this.#records.committed();
  }

  restart(): void {
    this.beginCommit();
    this.endCommit();
    this.open();
  }
}
