/**
 * A damaged key can put the keys of a page out of order, and lmdb then finds neither that record nor some of its neighbours. So a
 * repair reads the pages themselves, and writes every record into a new file.
 */
import type { Database as Table, RootDatabase } from 'lmdb';
import { ownTurn } from '../database/database-copy.js';
import { damaged } from '../records/memory-fields.js';
import { readTable } from '../database/read-table.js';
import { tombstoneRecord } from '../records/record-codec.js';
import type { KeyRepair } from './key-guard.js';
import { KeyLedger, keyOfRaw } from './key-ledger.js';
import { KeySums, sumsKey, tableNames, type KeyDifferences, type TableName } from './key-sums.js';

/** It fails its checksum, so the key counts as damaged until it is repaired or forgotten. */
const placeholder = Buffer.alloc(8);
const [recordsPerTurn, bytesPerTurn] = [512, 2 ** 20];
const turnsPerCommit = 16;

/**
 * Copies a store, which nothing may write to meanwhile, and gives its records the keys that were written.
 *
 * @throws EngramError `store_damaged` if a record that the store needs cannot be told from others
 */
export async function copyWithKeys(
  directory: string,
  to: RootDatabase,
  written: KeyLedger,
  differences: KeyDifferences,
  signal: AbortSignal,
): Promise<KeyRepair & { readonly ledger: KeyLedger }> {
  const copy = new RepairedCopy(to, written);
  const strays = new Map<TableName, Map<string, Buffer[]>>();
  for (const name of tableNames) {
    const extra = differences.extra.filter(({ table }) => table === name);
    strays.set(name, new Map(extra.map(({ key }) => [key, []])));
    await copy.copyTable(directory, name, strays.get(name)!, signal);
  }
  // Later tables say whether a record of an earlier one is still wanted.
  for (const name of tableNames.toReversed()) {
    const missing = differences.missing.flatMap(({ table, key }) => (table === name ? [key] : []));
    await copy.settle(name, missing, strays.get(name)!);
  }
  await copy.tables.state.put(sumsKey, copy.ledger.encode());
  return { restored: copy.restored, lost: copy.lost, ledger: copy.ledger };
}

class RepairedCopy {
  readonly tables: Readonly<Record<TableName, Table<Uint8Array>>>;
  readonly ledger = new KeyLedger(new KeySums());
  restored = 0;
  lost = 0;
  readonly #root: RootDatabase;
  readonly #written: KeyLedger;

  constructor(root: RootDatabase, written: KeyLedger) {
    this.#root = root;
    this.#written = written;
    const opened = tableNames.map((name) => [name, root.openDB(name, { encoding: 'binary' })]);
    this.tables = Object.fromEntries(opened) as RepairedCopy['tables'];
  }

  /** @param strays Receives the values under these keys, which are not copied. */
  async copyTable(directory: string, name: TableName, strays: Map<string, Buffer[]>, signal: AbortSignal) {
    let [records, bytes, turns, highest] = [0, 0, 0, ''];
    const commits: Promise<unknown>[] = [];
    for (const { key, value } of readTable(directory, name)) {
      if (strays.has(key)) strays.get(key)!.push(Buffer.from(value));
      else if (key <= highest) {
        await this.#committed(commits);
        await this.#putOutOfOrder(name, key, Buffer.from(value));
      } else if (!this.#isForgotten(name, key)) {
        highest = key;
        this.ledger.sums.add(name, key);
        const commit = this.tables[name].put(keyOfRaw(key), Buffer.from(value));
        if (commit !== commits.at(-1)) commits.push(handled(commit));
      }
      bytes += value.length;
      if (++records < recordsPerTurn && bytes < bytesPerTurn) continue;
      [records, bytes] = [0, 0];
      await ownTurn();
      signal.throwIfAborted();
      if (++turns % turnsPerCommit === 0) await Promise.all(commits.splice(0));
    }
    await this.#committed(commits);
  }

  /** Writes the records of the keys that differ. */
  async settle(name: TableName, missing: readonly string[], strays: ReadonlyMap<string, Buffer[]>): Promise<void> {
    let value: Buffer | undefined;
    for (const [key, values] of strays) {
      // The store may have taken the damaged key for a new one, and have written over it.
      const isOverwritten = (name === 'memories' || name === 'conflicts') && this.#written.has('overwritten', key);
      const isPaired = missing.length === 1 && strays.size === 1 && !isOverwritten && values.length <= 2;
      // If the damage has made the key equal to another, both records are still in the order of their true keys.
      if (isPaired) value = missing[0]! < key ? values.shift() : values.pop();
      if (values.length === 1 && (isPaired || isOverwritten)) await this.#put(name, key, values[0]!);
      else if (values.length > 1) await this.#putLost(name, key);
    }
    for (const key of missing) {
      if (this.#has(name, key) || !this.#isWanted(name, key, value !== undefined)) continue;
      if (value === undefined || (name !== 'spaces' && this.#wasDeleted(name, key))) await this.#putLost(name, key);
      else {
        await this.#put(name, key, value);
        this.restored++;
      }
    }
  }

  /** A removal misses a record whose key is damaged, and the repair must not bring it back. */
  #isWanted(name: TableName, key: string, hasValue: boolean): boolean {
    if (name === 'spaces') return !this.#wasDeleted(name, key);
    if (name !== 'memories' && name !== 'conflicts' && name !== 'tombstones') return true;
    if (this.#written.has('withdrawn', key) || this.#isForgotten(name, key)) return false;
    // The id was used again. A replica that has the tombstone forgets it through the log.
    if (name === 'tombstones' && this.#has('memories', key)) return false;
    if (!this.#wasDeleted(name, key)) return true;
    // It may belong to the space that has the name now.
    return name !== 'tombstones' && hasValue && this.#hasRecordsOf(spaceIn(key));
  }

  #wasDeleted(name: TableName, key: string): boolean {
    return name !== 'state' && this.#written.has('deleted', spaceIn(key));
  }

  #hasRecordsOf(space: string): boolean {
    return this.tables.memories.getKeysCount({ start: [space, '!'], end: [space, '\x7f'], limit: 1 }) > 0;
  }

  async #putLost(name: TableName, key: string): Promise<void> {
    if (name === 'spaces' || name === 'partitions' || name === 'state')
      throw damaged('the store', `has lost the record of a key in its table ${name}`);
    if (name === 'tombstones') this.restored++;
    else this.lost++;
    await this.#put(name, key, name === 'tombstones' ? tombstoneRecord.encode(0) : placeholder);
  }

  /** lmdb writes a key a second time if it does not find the first. */
  async #putOutOfOrder(name: TableName, key: string, value: Buffer): Promise<void> {
    const known = this.tables[name].get(keyOfRaw(key));
    if (known === undefined) await this.#put(name, key, value);
    else if (name !== 'tombstones' && !value.equals(known)) await this.#putLost(name, key);
  }

  async #put(name: TableName, key: string, value: Uint8Array): Promise<void> {
    if (this.#isForgotten(name, key)) return;
    if (!this.#has(name, key)) this.ledger.sums.add(name, key);
    await this.#committed([this.tables[name].put(keyOfRaw(key), value)]);
  }

  #has(name: TableName, key: string): boolean {
    return this.tables[name].doesExist(keyOfRaw(key));
  }

  #isForgotten(name: TableName, key: string): boolean {
    return (name === 'memories' || name === 'conflicts') && this.#has('tombstones', key);
  }

  async #committed(commits: Promise<unknown>[]): Promise<void> {
    await Promise.all(commits.splice(0));
    this.#root.resetReadTxn();
  }
}

const spaceIn = (key: string): string => key.split('\0')[0]!;

/** It is awaited later, and must not count as unhandled until then. */
function handled(commit: Promise<unknown>): Promise<unknown> {
  commit.catch((error: { commitError?: Promise<unknown> }) => error.commitError?.catch(() => undefined));
  return commit;
}
