/** Files are private to the user who makes them, so those of a visitor such as root would lock a directory's owner out. */
import { chmod, lchown, lstat, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

const [groupReadWrite, groupWrite, othersWrite] = [0o060, 0o020, 0o002];

/**
 * Root gives a new file to the owner. Where the owner's group has access, as with `fsGroup` of Kubernetes, every visitor opens the
 * file to that group. On Windows, a file inherits the access list of its directory.
 */
export async function shareWith({ uid, gid, mode }: FileOwner, path: string): Promise<void> {
  try {
    const self = process.geteuid?.() ?? uid;
    if (self === uid) return;
    const isOfGroup = (mode & groupReadWrite) === groupReadWrite;
    if (self === 0 || isOfGroup) await lchown(path, self === 0 ? uid : self, gid);
    const made = isOfGroup && (await lstat(path));
    if (made && !made.isSymbolicLink()) await chmod(path, (made.mode & 0o7777) | ((made.mode & 0o700) >> 3));
  } catch {
    // Some file systems have no owners, and root in a container may lack the right to change them.
  }
}

/** Gives a file that root has made to the user whose directory it is in. One in which root writes like anybody else has no such user. */
export async function giveToOwnerOfDirectory(file: string): Promise<void> {
  const { uid, gid, mode } = await stat(dirname(file));
  const isShared = mode & othersWrite || (mode & groupWrite && process.getgroups?.().includes(gid));
  if (!isShared) await shareWith({ uid, gid, mode }, file);
}

export function isRoot(): boolean {
  try {
    return process.geteuid?.() === 0;
  } catch {
    // Deno needs a permission for the question.
    return false;
  }
}
