/**
 * What a checkout knows of its past. The files are in the directory of Git, which worktrees share and which moves with the
 * checkout. A copy of the checkout has them too, so each entry says for which directory it was written.
 */
import { randomUUID } from 'node:crypto';
import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { personal, type Clone } from '../origins.js';
import { digest } from '@engram/common/digest';

export interface CheckoutPlace {
  readonly name: string;
  /** The directory that stands for all worktrees. */
  readonly main: string;
  readonly gitDirectory: string;
}

interface Entry extends Clone {
  /** Hashes. A move keeps the inode, a restored backup keeps the path, and a copy keeps neither. */
  readonly path: string;
  readonly inode: string;
  readonly merged: readonly string[];
}

/** Each one costs every session some recalls. */
export const recordedMax = 16;
/** A container or WSL may see one checkout under another path and inode. */
const entriesMax = 8;
/** A line for each id that the checkout has had or was merged with. Release 0.4.0 reads it too. */
const idsFile = 'engram-projects';
const entriesFile = 'engram-clones';

export const isProjectId = (text: string): boolean => text === personal || /^[\da-f]{16}$/.test(text);

interface CheckoutRecord {
  /** The id that new memories get. */
  readonly present: string;
  readonly clone: Clone;
  readonly recorded: readonly string[];
  readonly merged: readonly string[];
}

/**
 * Records the present id, unless the checkout is read-only or another user's. Processes that do so at once write the same.
 *
 * Without a remote, that is the id of the clone, because another repository may get its path. The id of the path serves a
 * checkout that cannot be recorded, and one that release 0.4.0 has recorded under it.
 */
export async function openRecord(
  { name, main, gitDirectory }: CheckoutPlace,
  remoteId: string | undefined,
  pathId: string,
): Promise<CheckoutRecord> {
  const [recorded, entries, stats] = await Promise.all([
    recordedIds(gitDirectory),
    entriesIn(gitDirectory),
    stat(gitDirectory, { bigint: true }).catch(() => undefined),
  ]);
  const path = digest(gitDirectory.normalize(), 16);
  // Some network drives have no inodes.
  const inode = stats?.ino ? digest(`${stats.ino} ${stats.birthtimeNs}`, 16) : path;
  const known = entries.find((each) => each.inode === inode) ?? entries.find((each) => each.path === path);
  // Release 0.4.0 did not mark a merge, but wrote it after the present id.
  const original = {
    unmarked: { name, checkout: digest(main, 8) },
    merged: recorded.filter((id, at) => id === personal || at < recorded.indexOf(remoteId ?? pathId)),
  };
  const fresh = { id: digest([path, inode], 16), ...(entries.length === 0 ? original : { merged: [] }) };
  const entry: Entry = { ...(known ?? fresh), path, inode };
  const present =
    remoteId ?? (entry.unmarked && recorded.includes(pathId) && !recorded.includes(entry.id) ? pathId : entry.id);
  const save = async (): Promise<void> => {
    if (known?.path !== path || known.inode !== inode)
      await writeEntries(gitDirectory, [entry, ...entries.filter((each) => each !== known)]);
    // With the id of its first path, a checkout that moves keeps what was stored there before it was recorded.
    const earlier = recorded.length === 0 && remoteId === undefined ? [pathId] : recorded;
    if (!recorded.includes(present)) await writeIds(gitDirectory, [present, ...earlier]);
  };
  const isOwn = process.getuid === undefined || Number(stats?.uid) === process.getuid();
  const isSaved = isOwn && (await save().catch(() => 'failed')) !== 'failed';
  const merged = recorded.filter((id) => entry.merged.includes(id));
  return {
    present: isSaved || recorded.includes(present) ? present : (remoteId ?? pathId),
    clone: entry,
    recorded,
    merged,
  };
}

/** Gives the clone all memories of the project `id`, or none of them. Returns false if it has no record that can be changed. */
export async function setMerged(gitDirectory: string, clone: Clone, id: string, isMerged: boolean): Promise<boolean> {
  const changed = (ids: readonly string[]) => [...(isMerged ? [id] : []), ...ids.filter((each) => each !== id)];
  const entries = await entriesIn(gitDirectory);
  const own = entries.find((each) => each.id === clone.id);
  if (own === undefined) return false;
  await writeEntries(gitDirectory, entries.with(entries.indexOf(own), { ...own, merged: changed(own.merged) }));
  await writeIds(gitDirectory, changed(await recordedIds(gitDirectory)));
  return true;
}

/** The latest first. */
export async function recordedIds(gitDirectory: string): Promise<string[]> {
  const text = await readFile(join(gitDirectory, idsFile), 'utf8').catch(() => '');
  return [...new Set(text.split(/\s+/).filter(isProjectId).reverse())].slice(0, recordedMax);
}

async function entriesIn(gitDirectory: string): Promise<Entry[]> {
  return readFile(join(gitDirectory, entriesFile), 'utf8')
    .then((text) => JSON.parse(text.trim()) as Entry[])
    .then((entries) => entries.filter(({ id, merged }) => typeof id === 'string' && Array.isArray(merged)))
    .catch(() => []);
}

const writeIds = (gitDirectory: string, ids: readonly string[]): Promise<void> =>
  replace(join(gitDirectory, idsFile), ids.toReversed().join('\n'));

const writeEntries = (gitDirectory: string, entries: readonly Entry[]): Promise<void> =>
  replace(join(gitDirectory, entriesFile), JSON.stringify(entries.slice(0, entriesMax)));

async function replace(file: string, text: string): Promise<void> {
  const draft = `${file}.${randomUUID()}`;
  try {
    await writeFile(draft, `${text}\n`, { flag: 'wx' });
    await rename(draft, file);
  } finally {
    await rm(draft, { force: true });
  }
}
