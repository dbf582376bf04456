/**
 * lmdb leaves what it deletes in its free pages and in the gaps of used ones, and its file never shrinks. So a store gets rid of
 * forgotten text by copying its records into a new file, which then replaces the old one.
 */
import { link, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { removePath } from '@engram/kernel/node';
import type { Database as Table, RootDatabase } from 'lmdb';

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

type RawTable = Table<Buffer, Buffer>;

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
export async function checkRoomForCopy(root: RootDatabase, directory: string): Promise<void> {
  let bytes = 0;
  for (const name of tablesOf(root)) {
    const pages = rawTable(root, name).getStats() as Record<string, number>;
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
  from: RootDatabase,
  to: RootDatabase,
  directory: string,
  leavesOut: (table: string, key: Buffer) => boolean,
  signal: AbortSignal,
): Promise<void> {
  for (const name of tablesOf(from)) {
    const [source, target] = [rawTable(from, name), rawTable(to, name)];
    let last: Buffer | undefined;
    for (let isEnd = false; !isEnd; ) {
      await checkRoom(directory, 0);
      const commits: Promise<unknown>[] = [];
      for (let turn = 0; turn < turnsPerCommit && !isEnd && !signal.aborted; turn++) {
        const records = recordsAfter(source, last);
        isEnd = records.length === 0;
        last = records.at(-1)?.key;
        const commit = to.batch(() => {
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

function recordsAfter(table: RawTable, after: Buffer | undefined): { key: Buffer; value: Buffer }[] {
  const records = [];
  let bytes = 0;
  for (const { key, value } of table.getRange(after === undefined ? {} : { start: after })) {
    if (after?.equals(key) === true) continue;
    records.push({ key: Buffer.from(key), value });
    bytes += value.byteLength;
    if (records.length === recordsPerTurn || bytes >= bytesPerTurn) break;
  }
  return records;
}

/** Also those that this release does not know. */
function tablesOf(root: RootDatabase): string[] {
  return [...root.getKeys()].map(String);
}

function rawTable(root: RootDatabase, name: string): RawTable {
  return root.openDB<Buffer, Buffer>(name, { encoding: 'binary', keyEncoding: 'binary' });
}

async function checkRoom(directory: string, bytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(directory);
  const [free, needed] = [bavail * bsize, bytes + reserveBytes];
  if (free >= needed) return;
  const mebibytes = (count: number): number => Math.ceil(count / 2 ** 20);
  throw new EngramError(
    'disk_full',
    `the disk of ${directory} has no room for a copy of the store: ${mebibytes(needed)} MiB are needed, ${mebibytes(free)} are free`,
    { details: { directory, needed, free } },
  );
}
