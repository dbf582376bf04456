/**
 * The checksum of a record does not cover its key, and earlier releases read no other layout of records. So each commit also stores
 * sums over all keys, under a key of `state` that those releases ignore.
 */
import type { MemoryId, SpaceId } from '@engram/kernel';
import * as lmdb from 'lmdb';
import { open, seal } from '../records/record-codec.js';
import { KeySums, type RawKey, type TableName } from './key-sums.js';

/** lmdb exports both, and declares neither. */
const { keyValueToBuffer, bufferToKeyValue } = lmdb as unknown as {
  keyValueToBuffer(key: lmdb.Key): Buffer;
  bufferToKeyValue(bytes: Buffer): lmdb.Key;
};

export const keyOfRaw = (raw: string): lmdb.Key => bufferToKeyValue(Buffer.from(raw, 'latin1'));

export type TableWriter<Key extends lmdb.Key> = Pick<lmdb.Database<Uint8Array, Key>, 'put' | 'remove'>;

/** What was done since the keys were last found intact, and would have gone wrong if one was damaged by then. */
type Doubt = 'overwritten' | 'withdrawn' | 'deleted';

type IdKey = [SpaceId, MemoryId];

/** A search for a range costs about as much as this many for one key. */
const searchedTogetherMin = 8;

/** Older ones are dropped. */
const doubtsMax = 64;

/** The keys that a store has written. Each transaction changes a clone, which counts once it is committed. */
export class KeyLedger {
  readonly sums: KeySums;
  #doubts: readonly string[];
  /** Keys that this transaction has removed, and may write again. Reads do not see that before the commit. */
  readonly #removed = new Set<string>();

  constructor(sums: KeySums, doubts: readonly string[] = []) {
    this.sums = sums;
    this.#doubts = doubts;
  }

  /** Undefined if the record is damaged. */
  static decode(bytes: Uint8Array): KeyLedger | undefined {
    try {
      const [, sums, doubts] = open(bytes, 3, 'the sums of the keys');
      return new KeyLedger(KeySums.unpack(sums as Uint8Array), doubts as string[]);
    } catch {
      return undefined;
    }
  }

  encode(): Uint8Array {
    return seal([1, this.sums.pack(), this.#doubts]);
  }

  clone(): KeyLedger {
    return new KeyLedger(this.sums.clone(), this.#doubts);
  }

  /** @param isFirst Whether later writes of the transaction may use the same keys. */
  writerOf<Key extends lmdb.Key>(table: lmdb.Database<Uint8Array, Key>, isFirst = false): TableWriter<Key> {
    const { name } = table as unknown as { name: TableName };
    const exists = (key: Key, raw: string): boolean =>
      table.doesExist(key) && (this.#removed.size === 0 || !this.#removed.has(`${name} ${raw}`));
    return {
      put: (key: Key, value: Uint8Array) => {
        const raw = rawOf(key);
        if (!exists(key, raw)) this.sums.add(name, raw);
        else if (name === 'memories' || name === 'conflicts') this.doubt('overwritten', raw);
        return table.put(key, value);
      },
      remove: (key: Key) => {
        const raw = rawOf(key);
        if (exists(key, raw)) this.sums.add(name, raw, -1);
        if (isFirst) this.#removed.add(`${name} ${raw}`);
        return table.remove(key);
      },
    };
  }

  /** Like `writerOf`, for memories of one space. Generated ids ascend, so one search usually shows that all of them are new. */
  writerOfIds(table: lmdb.Database<Uint8Array, IdKey>, space: SpaceId, ids: readonly MemoryId[]): TableWriter<IdKey> {
    const writer = this.writerOf(table);
    if (ids.length < searchedTogetherMin) return writer;
    const start: IdKey = [space, ids.reduce((a, b) => (a < b ? a : b))];
    const end: IdKey = [space, ids.reduce((a, b) => (a > b ? a : b))];
    if (mayHaveKey(table, start, end)) return writer;
    return {
      put: (key: IdKey, value: Uint8Array) => {
        this.sums.add('memories', rawOf(key));
        return table.put(key, value);
      },
      remove: writer.remove,
    };
  }

  /** Counts the removal of a memory that the caller has found in the file. */
  removed(key: IdKey): void {
    const raw = rawOf(key);
    if (this.#removed.size === 0 || !this.#removed.has(`memories ${raw}`)) this.sums.add('memories', raw, -1);
  }

  /** @param what A raw key, or the name of a deleted space. */
  doubt(kind: Doubt, what: string): void {
    if (!this.has(kind, what)) this.#doubts = [...this.#doubts.slice(1 - doubtsMax), `${kind} ${what}`];
  }

  has(kind: Doubt, what: RawKey['key']): boolean {
    return this.#doubts.includes(`${kind} ${what}`);
  }

  /** Must be called when the file had exactly the keys of an earlier ledger. */
  verified(earlier: KeyLedger): void {
    if (this.#doubts === earlier.#doubts) this.#doubts = [];
  }
}

function mayHaveKey(table: lmdb.Database<Uint8Array, IdKey>, start: IdKey, end: IdKey): boolean {
  try {
    return [...table.getKeys({ start, end, inclusiveEnd: true, limit: 1 })].length > 0;
  } catch {
    // A damaged key that cannot be decoded must not fail the commit.
    return true;
  }
}

/** Names and ids are printable ASCII, which lmdb stores as it is. */
function rawOf(key: lmdb.Key): string {
  if (typeof key === 'string') return key;
  return Array.isArray(key) ? `${key[0] as string}\0${key[1] as string}` : keyValueToBuffer(key).toString('latin1');
}
