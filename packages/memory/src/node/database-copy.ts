/**
 * lmdb leaves what it deletes in its free pages and in the gaps of used ones, and its file never shrinks. So a store gets rid of
 * forgotten text by copying its records into a new file, which then replaces the old one.
 */
import { link } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { diskSpace, removePath } from '@engram/kernel/node';
import type { Database as Table, Key, RootDatabase } from 'lmdb';

export const dataFile = 'data.mdb';

/** Where the copy is made. Nothing in it counts before its file has been renamed, so it can always be removed. */
export const copyDirectory = (directory: string): string => join(directory, 'rewrite');

/** One turn of the event loop reads at most this much. */
const recordsPerTurn = 512;
const bytesPerTurn = 2 ** 20;
/** One transaction of the copy takes at most this many turns. */
const turnsPerCommit = 16;
/** What the copy leaves free on the disk, so that the log can go on. */
const reserveBytes = 8 * 2 ** 20;

type RawTable = Table<Buffer, Key>;
type RawTables = ReadonlyMap<string, RawTable>;

/** A turn of the event loop of the caller's own, in which no other promise continues. */
export const ownTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export function removeCopy(directory: string): Promise<void> {
  return removePath(copyDirectory(directory), { recursive: true, force: true });
}

/**
 * Gives the old file a second name. Freeing a large file takes long, and then happens in `removeCopy` instead of in the rename,
 * which blocks the thread. A file system without links only loses that.
 */
export function keepOldFile(directory: string): Promise<void> {
  return link(join(directory, dataFile), join(copyDirectory(directory), 'old.mdb')).catch(() => undefined);
}

/** @throws EngramError `disk_full` unless the disk has room for the pages that are in use */
export async function checkRoomForCopy(tables: RawTables, directory: string): Promise<void> {
  let bytes = 0;
  for (const table of tables.values()) {
    const pages = table.getStats() as Record<string, number>;
    bytes +=
      pages['pageSize']! * (pages['treeBranchPageCount']! + pages['treeLeafPageCount']! + pages['overflowPages']!);
  }
  await checkRoom(directory, bytes);
}

/**
 * Copies all tables, a few records in each turn. Each record is queued in the turn in which it is read, so whoever writes to `from`
 * meanwhile only has to write the same to `to` afterwards.
 *
 * @param leavesOut Records that the caller writes itself.
 */
export async function copyTables(
  from: RawTables,
  to: RawTables,
  directory: string,
  leavesOut: (table: string, key: Key) => boolean,
  signal: AbortSignal,
): Promise<void> {
  for (const [name, source] of from) {
    const target = to.get(name)!;
    let last: Key | undefined;
    for (let isEnd = false; !isEnd; ) {
      await checkRoom(directory, 0);
      const commits: Promise<unknown>[] = [];
      for (let turn = 0; turn < turnsPerCommit && !isEnd && !signal.aborted; turn++) {
        const records = recordsAfter(source, last);
        isEnd = records.length === 0;
        last = records.at(-1)?.key;
        const commit = target.batch(() => {
          for (const { key, value } of records) if (!leavesOut(name, key)) void target.put(key, value);
        });
        // It is awaited below, and must not count as unhandled until then.
        commit.catch((error: { commitError?: Promise<unknown> }) => error.commitError?.catch(() => undefined));
        commits.push(commit);
        await ownTurn();
      }
      await Promise.all(commits);
      signal.throwIfAborted();
    }
  }
}

/** Must be called when both have all commits. @throws EngramError `internal` unless each table has as many records as its copy */
export function checkCopy(from: RawTables, to: RawTables): void {
  const countOf = (table: RawTable): number => (table.getStats() as { entryCount: number }).entryCount;
  for (const [name, table] of from) {
    // Its marks differ.
    if (name === 'state') continue;
    const [has, copied] = [countOf(table), countOf(to.get(name)!)];
    if (has !== copied) throw new EngramError('internal', `the copy of the store has ${copied} of ${has} ${name}`);
  }
}

function recordsAfter(table: RawTable, after: Key | undefined): { key: Key; value: Buffer }[] {
  const records = [];
  let bytes = 0;
  for (const { key, value } of table.getRange(after === undefined ? {} : { start: after, exclusiveStart: true })) {
    records.push({ key, value });
    bytes += value.byteLength;
    if (records.length === recordsPerTurn || bytes >= bytesPerTurn) break;
  }
  return records;
}

/**
 * Opens tables with their values as bytes. That blocks the thread for as long as a commit is in progress. The keys must go through
 * the ordered encoding: its comparison reads past the end of a key, and relies on the zeros that the encoder writes there.
 *
 * @param names @default all
 */
export function rawTables(root: RootDatabase, names: Iterable<string> = [...root.getKeys()].map(String)): RawTables {
  const open = (name: string): RawTable => root.openDB(name, { encoding: 'binary' });
  return new Map([...names].map((name) => [name, open(name)]));
}

async function checkRoom(directory: string, bytes: number): Promise<void> {
  const [free, needed] = [(await diskSpace(directory)).freeBytes, bytes + reserveBytes];
  if (free >= needed) return;
  const mebibytes = (count: number): number => Math.ceil(count / 2 ** 20);
  throw new EngramError(
    'disk_full',
    `the disk of ${directory} has no room for a copy of the store: ${mebibytes(needed)} MiB are needed, ${mebibytes(free)} are free`,
    { details: { directory, needed, free } },
  );
}
