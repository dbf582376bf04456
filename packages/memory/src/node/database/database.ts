import { renameSync } from 'node:fs';
import { chmod, mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import {
  diskSpace,
  guardOfLock,
  isDiskFull,
  isOutOfMemory,
  lockFileName,
  lockForWriting,
  makeDirectoryDurably,
  outOfMemory,
  retryWhileBusy,
  syncDirectory,
  type DirectoryGuard,
  type Unlock,
} from '@engram/kernel/internal/node';
import { open as openLmdb, type Database as Table, type Key as AnyKey, type RootDatabase } from 'lmdb';
import { checkedAhead } from '../check-ahead.js';
import {
  checkCopy,
  checkRoomForCopy,
  copyDirectory,
  copyTables,
  dataFile,
  keepOldFile,
  ownTurn,
  rawTables,
  removeCopy,
  usedBytesOf,
} from './database-copy.js';
import { overwriteRemains } from './database-overwrite.js';
import type { DatabaseKeys, KeyRepair, KeyWatcher } from '../keys/key-guard.js';
import type { KeyRows } from '../idempotency/stored-keys.js';
import { KeyLedger, keyOfRaw, type TableWriter } from '../keys/key-ledger.js';
import { copyWithKeys } from '../keys/key-repair.js';
import { KeySums, sumsKey } from '../keys/key-sums.js';
import { areInOrder, readKeys } from '../keys/key-walks.js';
import { damaged } from '../records/memory-fields.js';
import type { Overlay, Position } from './overlay.js';
import { checkLmdbLayout } from './lmdb-layout.js';
import { inspectDataFile } from './page-check.js';
import { fillingPages } from './page-filling.js';
import { readTable } from './read-table.js';
import { rebuildHint } from './rebuild-hint.js';
import {
  appliedRecord,
  idempotencyRecord,
  partitionRecord,
  spaceRecord,
  tombstoneRecord,
  type AppliedRecord,
  type DeletionRecord,
  type IdempotencyRecord,
  type SpaceRecord,
} from '../records/record-codec.js';
import { segmentFilesIn, type SegmentFiles } from '../segments/segment-files.js';
import { segmentKeyPrefix } from '../segments/segment-records.js';
import { checkedDigests } from '../segments/stored-digests.js';
import {
  allDeletions,
  nextDeletionStep,
  removedAtOnce,
  writeDeletionStep,
  type DeletionStep,
  type DeletionTables,
  type UnfinishedDeletions,
} from '../erasure/stored-deletions.js';
import type { StoreUsage } from '../erasure/store-purge.js';
import { isVersion } from '../keyed/version-ids.js';
import { UnmappedTable } from './unmapped-table.js';

/** Not readonly, because the key type of lmdb is not. */
type Key = [SpaceId, MemoryId];

/** Sorts after every character that an id can have, so it marks the end of a space. */
const afterEveryId = '\x7f';
const beforeEveryId = '!';
const formatVersion = 1;
/**
 * Has the value of `applied` as long as nothing was removed. A release that does not know the key changes only `applied`, so what
 * it has forgotten is purged too.
 */
const cleanKey = 'clean';

/**
 * The lmdb file: one table per kind of record, and one kind of write, a whole overlay in one transaction.
 *
 * Keys of memories and tombstones are `[space, id]` in the ordered encoding of lmdb, which ends each element with a
 * zero byte. Ids have no zero byte, so the key of `abc` is never a prefix of that of `abcd`, and the byte order
 * within a space is the order of the ids. The longest key has 64 + 128 characters and a few bytes; lmdb allows 1978.
 *
 * `overlappingSync` is off: a commit resolves only after the operating system has reported data and meta page as
 * synced. So a transaction becomes durable at one moment, and there is nothing else to await.
 */
export class Database {
  readonly directory: string;
  readonly #digests: ReadonlyMap<string, number>;
  #root!: RootDatabase;
  #memories!: Table<Uint8Array, Key>;
  #unmapped!: UnmappedTable;
  #tombstones!: Table<Uint8Array, Key>;
  #conflicts!: Table<Uint8Array, Key>;
  #spaces!: Table<Uint8Array, string>;
  /**
   * Keyed by the lsn of the operation that added the idempotency key. This keeps the order of arrival and allows any
   * characters in the idempotency key.
   */
  #idempotency!: Table<Uint8Array, number>;
  #state!: Table<Uint8Array, string>;
  #partitions!: Table<Uint8Array, number>;
  #deletionTables!: DeletionTables;
  #unfinished: UnfinishedDeletions = new Map();
  #hasRemains = false;
  /** Counts the commits that have left remains. */
  #removals = 0;
  /** The new file while it is being written. It gets every commit too. */
  #copy: Database | undefined;
  #copyFailure: unknown;
  /** From the end of the copying until the file that is not needed has been removed. */
  #hasTwoFiles = false;
  #rewriting: Promise<unknown> | undefined;
  readonly #closing = new AbortController();
  /** The last of the commits and changes of the file, which run one at a time. */
  #writing: Promise<unknown> = Promise.resolve();
  /** A crash could still bring the old file back. */
  #isRenameUnsynced = false;
  /** The keys as of the last commit. Undefined in a copy, which stores those of its original. */
  #keys: KeyLedger | undefined;
  #repairAtStart: KeyRepair | undefined;
  #watcher: KeyWatcher | undefined;
  /** Undefined for a copy, which the lock of its original covers. */
  #unlock: Unlock | undefined;

  private constructor(directory: string, root: RootDatabase, digests: ReadonlyMap<string, number> = new Map()) {
    this.#digests = digests;
    this.directory = directory;
    this.#attach(root);
    this.#hasRemains = !isSame(this.#state.get(cleanKey), this.#state.get('applied'));
  }

  #attach(root: RootDatabase): void {
    this.#root = root;
    this.#unmapped = new UnmappedTable(join(this.directory, dataFile), 'memories', (key) =>
      this.#watcher?.onDisorder(key.slice(0, key.indexOf('\0')) as SpaceId),
    );
    this.#memories = root.openDB<Uint8Array, Key>('memories', { encoding: 'binary' });
    this.#tombstones = root.openDB<Uint8Array, Key>('tombstones', { encoding: 'binary' });
    this.#conflicts = root.openDB<Uint8Array, Key>('conflicts', { encoding: 'binary' });
    this.#spaces = root.openDB<Uint8Array, string>('spaces', { encoding: 'binary' });
    this.#idempotency = root.openDB<Uint8Array, number>('idempotency', { encoding: 'binary' });
    this.#state = root.openDB<Uint8Array, string>('state', { encoding: 'binary' });
    this.#partitions = root.openDB<Uint8Array, number>('partitions', { encoding: 'binary' });
    this.#deletionTables = { state: this.#state, records: [this.#memories, this.#conflicts, this.#tombstones] };
  }

  /**
   * Throws EngramError `data_directory_locked`, `store_damaged`, `disk_full` or `invalid_config`; the message names the directory.
   *
   * @param beforeCheck Called if there are segments, before the check of the pages blocks the thread.
   */
  static async open(directory: string, beforeCheck?: () => void): Promise<Database> {
    const unlock = await makeDirectoryDurably(directory)
      .then(() => lockForWriting(join(directory, lockFileName), `The store in ${directory}`))
      .catch((error: unknown) => {
        throw error instanceof EngramError ? error : openFailure(error, directory);
      });
    try {
      const database = await Database.#openLocked(directory, beforeCheck);
      database.#unlock = unlock;
      return database;
    } catch (error) {
      await unlock();
      throw error;
    }
  }

  static async #openLocked(directory: string, beforeCheck?: () => void): Promise<Database> {
    let root: RootDatabase | undefined;
    try {
      checkLmdbLayout();
      await mkdir(directory, { recursive: true });
      // lmdb creates files that every user can read, and the directory may already exist with open permissions.
      await chmod(directory, 0o700);
      const hasSegments = segmentFilesOf(directory).list().length > 0;
      if (hasSegments) beforeCheck?.();
      const passed = await checkedAhead(directory);
      const found = new KeySums(passed?.keys);
      const digests = passed?.digests ?? (hasSegments ? checkedDigests(directory, found) : undefined);
      if (digests === undefined) inspectDataFile(directory, (table) => found.visitorOf(table));
      // Only a rewrite that was interrupted leaves it.
      await removeCopy(directory);
      root = openRoot(directory);
      // lmdb syncs its file, but not the name of a new one. The log is trimmed in reliance on both.
      await syncDirectory(directory);
      const database = new Database(directory, root, digests);
      database.#checkFormat();
      if (database.#openKeys(found)) return database;
      const repair = await database.#repairKeys().finally(() => database.close());
      const repaired = await Database.#openLocked(directory);
      repaired.#repairAtStart = repair;
      return repaired;
    } catch (error) {
      await root?.close();
      throw openFailure(error, directory);
    }
  }

  /** Undefined for a database that is not lmdb. */
  static keysOf(database: StoreDatabase): DatabaseKeys | undefined {
    if (!(database instanceof Database)) return undefined;
    const alone = <Result>(work: () => Promise<Result>): Promise<Result> => {
      const done = Promise.resolve(database.#rewriting).then(work);
      database.#rewriting = done.catch(() => undefined);
      return done;
    };
    return {
      areIntact: () => alone(() => database.#areKeysIntact()),
      repair: async () => void (await alone(() => database.#repairKeys())),
      watch(watcher) {
        database.#watcher = watcher;
        if (database.#repairAtStart) watcher.onRepaired(database.#repairAtStart);
      },
    };
  }

  /** Returns whether the file has the keys that were written. After a commit of an earlier release, they count as they are. */
  #openKeys(found: KeySums): boolean {
    const [applied, bytes] = [this.#state.get('applied'), this.#state.get(sumsKey)];
    const isCurrent = bytes !== undefined && (applied === undefined || appliedRecord.hasKeySums(applied));
    const written = isCurrent ? KeyLedger.decode(bytes) : undefined;
    const differences = written?.sums.differences(found);
    // An earlier release may remove records of a deleted space before it commits a position.
    const isExplained = (): boolean =>
      differences?.extra.length !== 1 && [...this.allDeletions()].some(([, { isFinished }]) => !isFinished);
    const isIntact = written === undefined || areSame(written.sums, found) || isExplained();
    this.#keys = isIntact ? new KeyLedger(found) : written;
    return isIntact;
  }

  /** A store that an earlier release wrote last gets the sums of its keys, even if it has no commit. */
  async #storeKeySums(): Promise<void> {
    const before = this.#state.get('applied');
    if (this.#keys === undefined || before === undefined || this.#isRenameUnsynced) return;
    const applied = appliedRecord.encode(appliedRecord.decode(before), true);
    if (isSame(before, applied) && this.#state.doesExist(sumsKey)) return;
    await this.#unmapped.during(() =>
      this.#root.batch(() => {
        void this.#state.put(sumsKey, this.#keys!.encode());
        void this.#state.put('applied', applied);
        if (!this.#hasRemains) void this.#state.put(cleanKey, applied);
      }),
    );
    this.#root.resetReadTxn();
  }

  async #areKeysIntact(signal = this.#closing.signal): Promise<boolean> {
    signal.throwIfAborted();
    const { pin, written, walk } = await this.#inOrder(async () => {
      // The next commit stores them too.
      await this.#storeKeySums().catch(underlying);
      // While it is open, commits reuse no page that the walk reads.
      return { pin: this.#root.useReadTransaction(), written: this.#keys!, walk: readKeys(this.directory, signal) };
    });
    const { found, isInOrder } = await walk.finally(() => pin.done());
    if (!isInOrder || !areSame(written.sums, found)) return false;
    this.#keys!.verified(written);
    return true;
  }

  /** A deletion would leave the records behind a damaged key in the file, and they would return with the next start. */
  async #repairBeforeDeleting({ cleared, memories }: Overlay): Promise<void> {
    const spaces = new Set([...this.#unfinished.keys(), ...cleared]);
    const usedAgain = [...spaces].filter((space) => memories.has(space));
    const isInOrder = async (): Promise<boolean> =>
      (await areInOrder(this.directory, usedAgain, Infinity)) && areInOrder(this.directory, spaces, removedAtOnce);
    if (!(await isInOrder().catch(() => true))) await this.#watcher?.repair();
  }

  /** @throws EngramError `store_damaged`, `disk_full`, `internal`, `shutting_down` */
  #repairKeys(signal = this.#closing.signal): Promise<KeyRepair> {
    const place = copyDirectory(this.directory);
    const repair = async (): Promise<KeyRepair> => {
      signal.throwIfAborted();
      const differences = this.#keys!.sums.differences((await readKeys(this.directory, signal)).found);
      if (differences === undefined) throw damaged('the store', 'has more damaged keys than can be repaired');
      await this.#removeCopy();
      await mkdir(place, { mode: 0o700 });
      const copy = openRoot(place);
      const { ledger, ...done } = await copyWithKeys(this.directory, copy, this.#keys!, differences, signal)
        .catch(async (error: unknown) => {
          throw error instanceof EngramError || error === signal.reason ? error : await this.#commitFailure(error, 0);
        })
        .finally(() => copy.close());
      await retryWhileBusy(() => this.#replaceFile(join(place, dataFile)));
      this.#keys = ledger;
      this.#watcher?.onRepaired(done);
      await this.#syncRename();
      return done;
    };
    return this.#inOrder(repair).finally(() => this.#removeCopy());
  }

  applied(): AppliedRecord {
    const bytes = this.#state.get('applied');
    return bytes === undefined ? { lsn: 0, hlc: 0n } : appliedRecord.decode(bytes);
  }

  memory(space: SpaceId, id: MemoryId): Uint8Array | undefined {
    if (this.#unfinished.has(space)) return undefined;
    // A key has one record, and its id begins with a hash. So no flipped bit makes it equal to another.
    if (isVersion(id)) return this.#memories.get([space, id]);
    return this.#unmapped.get(`${space}\0${id}`) ?? this.#memories.get([space, id]);
  }

  /** When the id was forgotten, in milliseconds since 1970 UTC; undefined if it was not. */
  tombstone(space: SpaceId, id: MemoryId): number | undefined {
    const bytes = this.#unfinished.has(space) ? undefined : this.#tombstones.get([space, id]);
    return bytes === undefined ? undefined : tombstoneRecord.decode(bytes);
  }

  conflict(space: SpaceId, id: MemoryId): Uint8Array | undefined {
    return this.#unfinished.has(space) ? undefined : this.#conflicts.get([space, id]);
  }

  *allConflicts(): Iterable<{ space: SpaceId; id: MemoryId }> {
    for (const [space, id] of this.#conflicts.getKeys({})) yield { space, id };
  }

  /** For the start: nothing may be written meanwhile. @param skips Spaces whose records are not wanted. */
  allMemories(skips?: (space: SpaceId) => boolean): Iterable<{ space: SpaceId; id: MemoryId; bytes: Uint8Array }> {
    return this.#allRecords('memories', skips);
  }

  *#allRecords(table: string, skips = (_space: SpaceId) => false): ReturnType<Database['allMemories']> {
    const spaceIn = (key: string): SpaceId => key.slice(0, key.indexOf('\0')) as SpaceId;
    let [space, isSkipped] = ['' as SpaceId, false];
    const isSkippedRange = (from: string, to: string): boolean => spaceIn(from) === spaceIn(to) && skips(spaceIn(from));
    for (const { key, value: bytes } of readTable(this.directory, table, isSkippedRange)) {
      const end = key.indexOf('\0');
      // One string for all memories of a space: look-ups by a new string take longer.
      if (end !== space.length || !key.startsWith(space)) isSkipped = skips((space = spaceIn(key)));
      if (!isSkipped) yield { space, id: key.slice(end + 1) as MemoryId, bytes };
    }
  }

  *memoriesOf(space: SpaceId, after: MemoryId | undefined): Iterable<{ id: MemoryId; bytes: Uint8Array }> {
    if (this.#unfinished.has(space)) return;
    const records = this.#unmapped.range(`${space}\0${after ?? ''}`, `${space}\0${afterEveryId}`);
    let step = records.next();
    for (; step.done !== true; step = records.next())
      yield { id: (after = step.value.key.slice(space.length + 1) as MemoryId), bytes: step.value.value };
    if (step.value) return;
    const start = [space, after ?? beforeEveryId] as unknown as Key;
    const end = [space, afterEveryId] as unknown as Key;
    for (const {
      key: [, id],
      value: bytes,
    } of this.#memories.getRange({ start, end })) {
      if (id !== after) yield { id, bytes };
    }
  }

  *tombstonesOf(space: SpaceId, after: MemoryId | undefined): Iterable<{ id: MemoryId; atMs: number }> {
    if (this.#unfinished.has(space)) return;
    const start = [space, after ?? beforeEveryId] as unknown as Key;
    const end = [space, afterEveryId] as unknown as Key;
    for (const {
      key: [, id],
      value: bytes,
    } of this.#tombstones.getRange({ start, end })) {
      if (id !== after) yield { id, atMs: tombstoneRecord.decode(bytes) };
    }
  }

  /** As `allMemories`. */
  allTombstones(skips?: (space: SpaceId) => boolean): Iterable<{ space: SpaceId; id: MemoryId }> {
    return this.#allRecords('tombstones', skips);
  }

  get segments(): SegmentStorage {
    const range = { start: segmentKeyPrefix, end: `${segmentKeyPrefix}${afterEveryId}` };
    return {
      files: segmentFilesOf(this.directory, guardOfLock(this.#unlock)),
      digestOf: (space) => this.#digests.get(space) ?? 0,
      records: () => this.#state.getRange(range).map(({ key, value }) => [key, value] as const),
    };
  }

  *allSpaces(): Iterable<{ space: SpaceId; record: SpaceRecord }> {
    for (const { key, value } of this.#spaces.getRange({}))
      yield { space: key as SpaceId, record: spaceRecord.decode(value, key) };
  }

  allDeletions(): Iterable<readonly [SpaceId, DeletionRecord]> {
    return allDeletions(this.#deletionTables);
  }

  get keyRows(): KeyRows {
    const { directory } = this;
    return {
      get: (row) => this.#idempotency.get(row),
      *all(bytesMax) {
        for (const { key, value } of readTable(directory, 'idempotency', undefined, bytesMax))
          yield [keyOfRaw(key) as number, value];
      },
    };
  }

  /** Only for a store without blocks of keys. @param leavesOutDamaged Whether a damaged record is left out. Otherwise it throws. */
  *allIdempotency(leavesOutDamaged = false): Iterable<readonly [number, IdempotencyRecord]> {
    for (const { key, value } of this.#idempotency.getRange({})) {
      let record: IdempotencyRecord;
      try {
        record = idempotencyRecord.decode(value);
      } catch (error) {
        if (leavesOutDamaged) continue;
        throw error;
      }
      yield [key, record];
    }
  }

  *allPartitions(): Iterable<readonly [number, Position]> {
    for (const { key, value } of this.#partitions.getRange({})) yield [key, partitionRecord.decode(value)];
  }

  /**
   * Writes the overlay and its log position in one transaction; resolves once that is durable. Rejects with
   * EngramError `disk_full` (the same commit can succeed later) or `internal`; in both cases nothing was written,
   * except that records of deleted spaces may be gone.
   */
  async commit(overlay: Overlay): Promise<void> {
    if (this.#unfinished.size + overlay.cleared.size > 0) await this.#repairBeforeDeleting(overlay);
    await this.#inOrder(async () => {
      for (let isWritten = false; !isWritten;) {
        const step = await this.#transact(overlay);
        const copy = this.#copy;
        if (copy !== undefined)
          await copy
            .#inOrder(() => copy.#transact(overlay, step, this.#keys))
            .catch((error: unknown) => (this.#copyFailure ??= error));
        isWritten = step.admitsOverlay;
      }
    });
  }

  /** @param given For a copy: what the original has done, and `itsKeys` the keys that it has since. */
  async #transact(overlay: Overlay, given?: DeletionStep, itsKeys?: KeyLedger): Promise<DeletionStep> {
    this.#checkDirectory();
    try {
      if (this.#isRenameUnsynced) await this.#syncRename();
      const step = given ?? nextDeletionStep(this.#deletionTables, this.#unfinished, overlay);
      this.#hasRemains ||= step.stale.length > 0;
      if (step.stale.length > 0 || overlay.leavesRemains) this.#removals++;
      const keys = this.#keys?.clone();
      await this.#unmapped.during(() =>
        this.#root.batch(() => {
          writeDeletionStep(this.#deletionTables, step, keys);
          if (step.admitsOverlay) this.#write(overlay, keys);
          void this.#state.put(sumsKey, (keys ?? itsKeys)!.encode());
        }),
      );
      // Later reads must see the commit, not the snapshot that an earlier read left open.
      this.#root.resetReadTxn();
      this.#unfinished = step.unfinished;
      this.#keys = keys;
      return step;
    } catch (error) {
      throw await this.#commitFailure(error, overlay.bytes);
    }
  }

  /** Whether the file still has records of deleted spaces. No read by space returns them, and each commit removes some. */
  get hasDeletedRecords(): boolean {
    return this.#unfinished.size > 0;
  }

  /** Whether the file, or the log that leads to it, may have text that was removed since the last `rewrite` began. */
  get hasRemains(): boolean {
    return this.#hasRemains;
  }

  /** @internal */
  usage(): StoreUsage {
    const { records, state } = this.#deletionTables;
    const usedBytes = usedBytesOf([...records, state, this.#spaces, this.#idempotency, this.#partitions]);
    const { lastPageNumber, pageSize } = this.#state.getStats() as { lastPageNumber: number; pageSize: number };
    return {
      usedBytes,
      reusableBytes: Math.max(0, lastPageNumber * pageSize - usedBytes),
      copiedBytes: this.#copy?.usage().usedBytes ?? (this.#hasTwoFiles ? usedBytes : 0),
    };
  }

  /**
   * Replaces the file by a copy of its records. Reads and commits go on meanwhile, but no iterator may be kept across turns of the
   * event loop. One call at a time.
   *
   * @param mayOverwrite Whether removed text is overwritten in place if the disk has no room for the copy.
   * @throws EngramError `disk_full`, `internal`, `shutting_down`; the reason of the signal
   */
  async rewrite(given: AbortSignal, mayOverwrite = false): Promise<void> {
    const signal = AbortSignal.any([given, this.#closing.signal]);
    signal.throwIfAborted();
    const fail = async (error: unknown): Promise<never> => {
      throw error instanceof EngramError || error === signal.reason ? error : await this.#commitFailure(error, 0);
    };
    const rewriting = this.#rewrite(signal)
      .catch(fail)
      .finally(() => this.#removeCopy())
      .finally(() => (this.#hasTwoFiles = false))
      .catch(async (error: unknown) => {
        if (!mayOverwrite || codeOf(error) !== 'disk_full' || !(await this.#areKeysIntact(signal))) throw error;
        await this.#overwrite(signal);
      });
    this.#rewriting = rewriting.catch(() => undefined);
    await rewriting.catch(fail);
  }

  async #overwrite(signal: AbortSignal): Promise<void> {
    const { pin, removals } = await this.#inOrder(async () => {
      if (this.#isRenameUnsynced) await this.#syncRename();
      this.#root.resetReadTxn();
      return { pin: this.#root.useReadTransaction(), removals: this.#removals };
    });
    const path = join(this.directory, dataFile);
    this.#checkDirectory();
    await overwriteRemains(path, (work) => this.#inOrder(work), signal).finally(() => pin.done());
    // The next commit records that. A restart before it only repeats the purge.
    if (this.#removals === removals) this.#hasRemains = false;
  }

  async #rewrite(signal: AbortSignal): Promise<void> {
    // That is still the check or repair before this call.
    await this.#rewriting;
    // The copy would keep forgotten text under a damaged key.
    if (!(await this.#areKeysIntact(signal))) await this.#repairKeys(signal);
    await this.#removeCopy();
    const tables = await this.#inOrder(async () => rawTables(this.#root));
    await checkRoomForCopy(tables, this.directory, signal);
    this.#checkDirectory();
    const copy = await Database.#openLocked(copyDirectory(this.directory));
    copy.#keys = undefined;
    try {
      const copiedTables = rawTables(copy.#root, tables.keys());
      await this.#inOrder(async () => {
        [this.#copy, this.#copyFailure] = [copy, undefined];
        const applied = this.#state.get('applied');
        if (applied !== undefined) await copy.#state.put(cleanKey, applied);
      });
      const isMark = (table: string, key: unknown): boolean => table === 'state' && key === cleanKey;
      await copyTables(tables, copiedTables, this.directory, isMark, signal);
      this.#hasTwoFiles = true;
      this.#checkDirectory();
      await keepOldFile(this.directory);
      await this.#inOrder(async () => {
        this.#copy = undefined;
        if (this.#copyFailure !== undefined) throw this.#copyFailure;
        copy.#root.resetReadTxn();
        checkCopy(tables, copiedTables);
        await copy.close();
        await retryWhileBusy(() => this.#replaceFile(join(copy.directory, dataFile)));
        this.#hasRemains = copy.#hasRemains;
        await this.#syncRename();
      });
    } finally {
      this.#copy = undefined;
      await copy.close();
    }
  }

  /**
   * Windows replaces no file that is mapped, so lmdb is closed for the rename. Without pending writes it closes within the turn, so
   * no read finds it closed.
   */
  async #replaceFile(by: string): Promise<void> {
    await ownTurn();
    this.#checkDirectory();
    await this.#root.close();
    this.#unmapped.close();
    try {
      renameSync(by, join(this.directory, dataFile));
      this.#isRenameUnsynced = true;
    } finally {
      this.#attach(openRoot(this.directory));
    }
  }

  #checkDirectory(): void {
    guardOfLock(this.#unlock)?.check(join(this.directory, dataFile));
  }

  async #removeCopy(): Promise<void> {
    this.#checkDirectory();
    await removeCopy(this.directory);
  }

  async #syncRename(): Promise<void> {
    await syncDirectory(this.directory);
    this.#isRenameUnsynced = false;
  }

  #inOrder<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#writing.then(work);
    this.#writing = done.catch(() => undefined);
    return done;
  }

  /** Converts an error of a read into an EngramError that names the directory. */
  named(error: unknown): EngramError {
    return openFailure(error, this.directory);
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort(new EngramError('shutting_down', `the store in ${this.directory} is closed`));
    await this.#rewriting;
    await this.#inOrder(() => this.#storeKeySums()).catch(underlying);
    await this.#root.close();
    this.#unmapped.close();
    await this.#unlock?.();
  }

  #write(overlay: Overlay, keys: KeyLedger | undefined): void {
    const to = <Of extends AnyKey>(table: Table<Uint8Array, Of>): TableWriter<Of> => keys?.writerOf(table) ?? table;
    const [tombstones, conflicts] = [to(this.#tombstones), to(this.#conflicts)];
    const [spaces, state] = [to(this.#spaces), to(this.#state)];
    const [idempotency, partitions] = [to(this.#idempotency), to(this.#partitions)];
    for (const [space, record] of overlay.spaces)
      if (record === undefined || overlay.cleared.has(space)) keys?.doubt('deleted', space);
    for (const [space, records] of overlay.memories) {
      const memories = keys?.writerOfIds(this.#memories, space, [...records.keys()]) ?? this.#memories;
      for (const [id, record] of records) {
        if (overlay.leavesNoTrace(record)) continue;
        const key: Key = [space, id];
        // Most puts replace a memory, which has no tombstone beside it.
        if (record.kind === 'removed' && isVersion(id) && this.#memories.doesExist(key)) {
          keys?.removed(key);
          void this.#memories.remove(key);
          continue;
        }
        if (record.kind === 'memory')
          fillingPages(this.#memories, key, record.bytes, () => memories.put(key, record.bytes));
        else void memories.remove(key);
        if (record.kind === 'forgotten') void tombstones.put(key, tombstoneRecord.encode(record.atMs));
        if (record.kind !== 'removed') continue;
        void tombstones.remove(key);
        if (!this.#memories.doesExist(key) && !this.#tombstones.doesExist(key))
          keys?.doubt('withdrawn', `${space}\0${id}`);
      }
    }
    for (const [space, records] of overlay.conflicts) {
      for (const [id, bytes] of records)
        void (bytes === undefined ? conflicts.remove([space, id]) : conflicts.put([space, id], bytes));
    }
    for (const [space, record] of overlay.spaces)
      void (record === undefined ? spaces.remove(space) : spaces.put(space, spaceRecord.encode(record)));
    for (const [order, bytes] of overlay.idempotency) {
      if (bytes === undefined) void idempotency.remove(order);
      else void idempotency.put(order, bytes);
    }
    for (const [partition, position] of overlay.partitions)
      void partitions.put(partition, partitionRecord.encode(position));
    for (const [key, bytes] of overlay.segmentRecords)
      void (bytes === undefined ? state.remove(key) : state.put(key, bytes));
    const applied = appliedRecord.encode(overlay, true);
    void state.put('applied', applied);
    this.#hasRemains ||= overlay.leavesRemains;
    void (this.#hasRemains ? state.remove(cleanKey) : state.put(cleanKey, applied));
  }

  #checkFormat(): void {
    const found = this.#state.get('format');
    if (found === undefined) {
      if (this.#memories.getKeysCount({ limit: 1 }) > 0) throw damaged('the store', 'has memories but no format mark');
      this.#state.putSync('format', Buffer.of(formatVersion));
    } else if (found[0] !== formatVersion) {
      throw damaged('the store', `is in format ${String(found[0])}; this release reads format ${formatVersion}`);
    }
  }

  async #commitFailure(error: unknown, bytes: number): Promise<EngramError> {
    const cause = await underlying(error);
    const details = { directory: this.directory, code: codeOf(cause) };
    if (isOutOfMemory(cause)) return outOfMemory(`writing the store in ${this.directory}`, cause);
    if (await this.#isFull(cause, bytes)) {
      return new EngramError('disk_full', `the store in ${this.directory} cannot grow: its disk is full`, {
        cause,
        details,
      });
    }
    return new EngramError('internal', `the store in ${this.directory} cannot be written: ${messageOf(cause)}`, {
      hint: 'Check the disk and the system log. Nothing is lost while the log is kept: a restart replays it.',
      cause,
      details,
    });
  }

  /** lmdb reports a write that failed on a full disk as an input/output error, so the free space is checked as well. */
  async #isFull(error: unknown, bytes: number): Promise<boolean> {
    if (isDiskFull(error) || codeOf(error) === mapFull) return true;
    if (codeOf(error) !== inputOutputError) return false;
    const room = await diskSpace(this.directory).then(
      ({ freeBytes }) => freeBytes,
      () => Infinity,
    );
    return room < roomForCommit(bytes);
  }
}

/** The files of segments, and the records about them. */
export interface SegmentStorage {
  readonly files: SegmentFiles;
  /** In the order of their keys. */
  records(): Iterable<readonly [key: string, bytes: Uint8Array]>;
  /** Of the memories and tombstones that the space had when the database was opened. */
  digestOf(space: SpaceId): number;
}

/** The part of `Database` that the store uses. */
export type StoreDatabase = Pick<
  Database,
  Exclude<
    keyof Database,
    'hasRemains' | 'hasDeletedRecords' | 'rewrite' | 'allDeletions' | 'segments' | 'usage' | 'keyRows'
  >
> &
  Partial<
    Pick<Database, 'hasRemains' | 'hasDeletedRecords' | 'rewrite' | 'allDeletions' | 'segments' | 'usage' | 'keyRows'>
  >;

/** Undefined for a database that is not lmdb. */
export function fileOf(database: StoreDatabase): string | undefined {
  return database instanceof Database ? resolve(database.directory, dataFile) : undefined;
}

const segmentFilesOf = (directory: string, guard?: DirectoryGuard): SegmentFiles =>
  segmentFilesIn(join(directory, 'segments'), guard);

function openRoot(directory: string): RootDatabase {
  // Event-turn batching would add writes whose failures no caller can await.
  return openLmdb({
    path: directory,
    // Otherwise lmdb takes a name with a dot, such as `notes.db`, for a file.
    noSubdir: false,
    overlappingSync: false,
    eventTurnBatching: false,
    maxDbs: 8,
    encoding: 'binary',
  });
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}

const areSame = (a: KeySums, b: KeySums): boolean => a.words.every((word, at) => word === b.words[at]);

const inputOutputError = 5;
const mapFull = -30792;
/** Error codes of lmdb for a damaged file: corrupted, page not found, version mismatch, invalid. */
const damageCodes: readonly unknown[] = [-30796, -30797, -30794, -30793];

/**
 * Space that a commit needs. The estimate is generous, because a transaction rewrites the path to every page it
 * changes.
 */
function roomForCommit(bytes: number): number {
  return 4 * bytes + 1_048_576;
}

function openFailure(error: unknown, directory: string): EngramError {
  const details = { directory, code: codeOf(error) };
  const code = codeOf(error);
  if (error instanceof EngramError) {
    return new EngramError(error.code, `${error.message} (store in ${directory})`, {
      hint: error.hint,
      cause: error,
      details: { ...error.details, directory },
    });
  }
  if (isOutOfMemory(error)) return outOfMemory(`opening the store in ${directory}`, error);
  if (damageCodes.includes(code)) {
    return new EngramError('store_damaged', `the store in ${directory} is damaged: ${messageOf(error)}`, {
      hint: rebuildHint,
      cause: error,
      details,
    });
  }
  if (isDiskFull(error)) {
    return new EngramError('disk_full', `the store in ${directory} cannot be opened: its disk is full`, {
      cause: error,
      details,
    });
  }
  return new EngramError('invalid_config', `the store in ${directory} cannot be opened: ${messageOf(error)}`, {
    hint: 'Check that the directory exists on a local disk and that this user may read and write it.',
    cause: error,
    details,
  });
}

/**
 * The reason of a failed commit. lmdb attaches it to the error as a promise, which must be awaited, or it would count
 * as an unhandled rejection.
 */
async function underlying(error: unknown): Promise<unknown> {
  const reason = (error as { commitError?: Promise<unknown> }).commitError;
  return reason === undefined
    ? error
    : await reason.then(
        () => error,
        (cause: unknown) => cause,
      );
}

function codeOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
}

function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
