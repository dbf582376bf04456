/**
 * A directory is locked through an open file, but used by its path. A guard notices when the two have parted, as after `rm -r`
 * or `mv`. The open lock file keeps its number from being used again, so another number means another file.
 */
import { accessSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { EngramError } from '../../errors.js';
import { shareWith, type FileOwner } from './file-owner.js';
import { fileIdentity } from './files.js';

/** The lock file of a directory. Whatever else the lock puts there has a name that begins like this. */
export const lockFileName = 'engram.lock';

/** What the writer of a locked directory calls around its changes. */
export interface DirectoryGuard {
  /**
   * Must be called before a name changes, and between the arrival of a write and its acknowledgement. Once it has thrown, it
   * always does.
   *
   * @param file An open file that must still have its name. `rm -r` may reach the lock file last, and on Windows never does.
   * @throws EngramError `precondition_failed` if the directory was removed or replaced
   */
  check(file?: string): void;
  /** Keeps a new file or directory usable for the owner of the lock file. Never rejects. */
  share(path: string): Promise<void>;
}

/** A lock file at the time of locking. It can be sent to a thread. */
export interface LockedFile extends FileOwner {
  readonly path: string;
  readonly identity: string;
}

export function lockedFileAt(path: string): LockedFile {
  const found = statSync(path, { bigint: true });
  const [uid, gid, mode] = [Number(found.uid), Number(found.gid), Number(found.mode)];
  return { path: resolve(path), identity: fileIdentity(found), uid, gid, mode };
}

export function guardOf(lock: LockedFile): DirectoryGuard {
  let isLost = false;
  return {
    check(file) {
      if ((isLost ||= hasMoved(lock, file))) throw lostDirectoryError(dirname(lock.path));
    },
    share: (path) => shareWith(lock, path),
  };
}

/** For a part that writes into a directory which its caller may have locked. Undefined if there is no lock file. */
export function guardOfDirectory(directory: string): DirectoryGuard | undefined {
  try {
    return guardOf(lockedFileAt(join(directory, lockFileName)));
  } catch {
    return undefined;
  }
}

/** What `check` throws, if anything. */
export function lossOf(guard: DirectoryGuard | undefined, file?: string): EngramError | undefined {
  try {
    return void guard?.check(file);
  } catch (error) {
    return error as EngramError;
  }
}

export function lostDirectoryError(directory: string): EngramError {
  return new EngramError('precondition_failed', `The directory ${directory} was removed or replaced while in use.`, {
    hint: 'Restart this process. Keep the directory where no build, deploy or `git clean` removes it.',
  });
}

/** Needs no descriptor. An error such as EIO or EACCES proves nothing. */
function hasMoved({ path, identity }: LockedFile, file: string | undefined): boolean {
  try {
    if (file !== undefined) accessSync(file);
    // Every sync pays for this, and BigInts cost more than the system call.
    const found = statSync(path);
    const isExact = Number.isSafeInteger(found.dev + found.ino);
    return fileIdentity(isExact ? found : statSync(path, { bigint: true })) !== identity;
  } catch (error) {
    return ['ENOENT', 'ENOTDIR', 'ESTALE'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}
