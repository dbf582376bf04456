/** The lock that gives a directory one writer. Every library that writes files takes it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, type FileHandle } from 'node:fs/promises';
import { EngramError } from '../../errors.js';
import { guardOf, lockedFileAt, type DirectoryGuard } from './directory-guard.js';
import { isOutOfDescriptors } from './error-codes.js';
import { giveToOwnerOfDirectory, isRoot } from './file-owner.js';
import { fileIdentity } from './files.js';
import { openLocked, openLockFile } from './lock.js';
import { hasListener, listenAlone } from './socket-lock.js';

/** Releases a lock. Further calls do nothing. */
export type Unlock = () => Promise<void>;

export { lockFileName } from './directory-guard.js';

const flockMsMax = 30_000;

/** Node.js closes a file without references, which would release its lock. */
const held = new Set<FileHandle>();

/**
 * Locks `file`, which is created if it is missing and must never be replaced. The kernel holds the lock, so it lasts
 * while the process is paused, ends however the process ends, and holds between containers.
 *
 * @param what Begins the message of a refusal: `The log in /data`.
 * @param lockDescriptor For a caller with a native add-on; see {@link openLocked}.
 * @throws EngramError `data_directory_locked`; errors of the file system as they are
 */
export async function lockForWriting(
  file: string,
  what: string,
  lockDescriptor?: (fd: number) => boolean,
): Promise<Unlock> {
  const isLocked = lockDescriptor !== undefined || process.platform === 'darwin' || process.platform === 'win32';
  const isMadeByRoot = isRoot() && !existsSync(file);
  const handle = await (isLocked ? openLocked(file, lockDescriptor!) : openLockFile(file));
  if (handle === undefined) throw await inUse(file, what);
  try {
    if (isMadeByRoot) await giveToOwnerOfDirectory(file);
    const guard = guardOf(lockedFileAt(file));
    const outcome = isLocked ? 'locked' : await flock(handle);
    if (outcome === 'held') throw await inUse(file, what);
    if (outcome === 'unavailable') return withGuard(await lockWithoutFlock(handle, file, what, guard), guard);
    // The note comes before the check, and the reverse in `lockWithoutFlock`, so at least one of the two sees the other.
    await writeNote(handle, `pid ${process.pid}, since ${new Date().toISOString()}\n${await placeOf(handle)}\n`);
    if (isLocked || !(await hasListener(file)))
      return withGuard(
        unlockOf(handle, () => writeNote(handle, '')),
        guard,
      );
    await writeNote(handle, '');
    throw await inUse(file, what);
  } catch (error) {
    await handle.close();
    throw error;
  }
}

/** A guard travels with the function that unlocks, so that it passes through every interface that returns one. */
export function withGuard(unlock: Unlock, guard: DirectoryGuard | undefined): Unlock {
  return Object.assign(unlock, { guard });
}

/** Undefined for a lock that has none, such as that of a user's own file system. */
export function guardOfLock(unlock: Unlock | undefined): DirectoryGuard | undefined {
  return (unlock as { readonly guard?: DirectoryGuard } | undefined)?.guard;
}

/** The process that has locked a file: `pid 7, since …`. Undefined if it is unknown, as always on Windows. */
export async function holderOf(file: string): Promise<string | undefined> {
  return (await readFile(file, 'utf8').catch(() => '')).split('\n')[0] || undefined;
}

/**
 * Node.js cannot lock a file on Linux, so `flock` of util-linux or BusyBox locks a copy of the descriptor. The lock
 * belongs to the open file, and stays with this process when the program has exited.
 */
async function flock({ fd }: FileHandle): Promise<'locked' | 'held' | 'unavailable'> {
  try {
    const child = spawn('flock', ['-x', '-n', '3'], {
      stdio: ['ignore', 'ignore', 'pipe', fd],
      env: { PATH: ['/usr/bin', '/bin', process.env['PATH']].filter(Boolean).join(':') },
      signal: AbortSignal.timeout(flockMsMax),
    });
    let hasComplained = false;
    child.stderr?.on('data', () => (hasComplained = true));
    const [status] = (await once(child, 'close')) as [number | null];
    // BusyBox exits with 1 after any failure, and is silent only about a lock that is held.
    return status === 0 ? 'locked' : status === 1 && !hasComplained ? 'held' : 'unavailable';
  } catch (error) {
    if (isOutOfDescriptors(error)) throw error;
    return 'unavailable';
  }
}

/** For an image without `flock`, or a process that may not start programs. */
async function lockWithoutFlock(
  handle: FileHandle,
  file: string,
  what: string,
  guard: DirectoryGuard,
): Promise<Unlock> {
  const stop = await listenAlone(file, guard.share);
  if (stop === undefined) throw await inUse(file, what);
  const unlock = unlockOf(handle, stop);
  try {
    const [holder, place] = (await readFile(file, 'utf8')).split('\n');
    if (place !== (await placeOf(handle))) return unlock;
    throw new EngramError('data_directory_locked', `${what} was locked by another engram process (${holder}).`, {
      hint: `This process cannot run flock, so it cannot tell whether that one has ended. Install flock, or delete ${file} if it has.`,
    });
  } catch (error) {
    await unlock();
    throw error;
  }
}

/** A note with another place is void: the machine has restarted since, or the file is a copy. */
async function placeOf(handle: FileHandle): Promise<string> {
  const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch((error: unknown) => {
    if (isOutOfDescriptors(error)) throw error;
    return '';
  });
  return `${boot.trim()} ${fileIdentity(await handle.stat({ bigint: true }))}`;
}

/** A full disk must not keep a directory from opening or closing. */
async function writeNote(handle: FileHandle, note: string): Promise<void> {
  await handle
    .write(note, 0)
    .then(() => handle.truncate(note.length))
    .catch(() => undefined);
}

function unlockOf(handle: FileHandle, beforeClose: () => Promise<void>): Unlock {
  let unlocking: Promise<void> | undefined;
  held.add(handle);
  return () => (unlocking ??= beforeClose().finally(() => (held.delete(handle), handle.close())));
}

async function inUse(file: string, what: string): Promise<EngramError> {
  const holder = await holderOf(file);
  return new EngramError(
    'data_directory_locked',
    `${what} is in use by another engram process${holder ? ` (${holder})` : ''}.`,
    {
      hint: 'Stop that process first, or start this one with another data directory. One process cannot open it twice either.',
    },
  );
}
