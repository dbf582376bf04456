import { randomInt } from 'node:crypto';
import type { SpaceId } from '@engram/kernel';
import type { CommitHooks } from '../database/committer.js';
import type { StoreDatabase } from '../database/database.js';
import { idempotencyRecord } from '../records/record-codec.js';
import type { ResolvedStoreOptions } from '../store-options.js';
import { IdempotencyTable } from './idempotency-table.js';
import { blocksFormat } from './key-block.js';
import { StoredKeys } from './stored-keys.js';

/** Reads the idempotency keys of a store. The store must call the hooks around each commit. */
export function openIdempotency(
  database: StoreDatabase,
  options: ResolvedStoreOptions,
  generationOf: (space: SpaceId) => number,
): { readonly table: IdempotencyTable } & Required<CommitHooks> {
  // In a cluster, the id of a memory follows from the key of its request, so a repetition is recognised all the same.
  const leavesOutDamaged = options.onDamagedMemory !== undefined;
  const { keyRows } = database;
  // A caller's own database may only be able to list its records. Their bytes then stay in RAM.
  const inRam = new Map<number, Uint8Array>();
  for (const [order, record] of keyRows ? [] : database.allIdempotency(leavesOutDamaged))
    inRam.set(order, idempotencyRecord.encode(record));
  // A simulation must not use the entropy of the machine.
  const seed = options.database === undefined ? randomInt(2 ** 31) : 0;
  const records = keyRows
    ? new StoredKeys(keyRows, () => options.mayWriteFormat?.(blocksFormat) === true, seed)
    : new StoredKeys({ get: (row) => inRam.get(row), all: () => inRam }, () => false, seed);
  return {
    table: new IdempotencyTable(records, { keysMax: options.maxIdempotencyKeys, leavesOutDamaged, generationOf }),
    before({ idempotency: rows }) {
      records.committing(rows);
      if (keyRows === undefined)
        for (const [row, bytes] of rows) void (bytes ? inRam.set(row, bytes) : inRam.delete(row));
    },
    after: () => records.committed(),
  };
}
