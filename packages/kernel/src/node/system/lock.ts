import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';

/** Neither truncates nor appends: another process may hold the lock, and Windows cannot truncate a file that is open for appending. */
const readWrite = constants.O_RDWR | constants.O_CREAT;
/** O_EXLOCK of macOS (`sys/fcntl.h`): takes `flock` while opening. Node.js passes it on, but has no name for it. */
const lockOnMacos = 0x20;
/** UV_FS_O_EXLOCK of libuv (`uv/win.h`): opens the file without sharing it. */
const lockOnWindows = 0x1000_0000;

/**
 * Opens or creates a file with an exclusive lock. The kernel releases the lock when the handle is closed or the process
 * ends in any way. A second handle of the same process is refused too. On Windows nobody else can read the file meanwhile.
 *
 * @param lockDescriptor Takes the lock where opening a file cannot, as on Linux, and returns false if another holds it.
 *   Node.js has no call for that. It is not called on macOS and Windows.
 * @returns Undefined if another holds the lock.
 */
export async function openLocked(
  path: string,
  lockDescriptor: (fd: number) => boolean,
): Promise<FileHandle | undefined> {
  if (process.platform === 'darwin') return openUnless('EAGAIN', path, lockOnMacos | constants.O_NONBLOCK);
  if (process.platform === 'win32') return openUnshared(path);
  const handle = await openLockFile(path);
  let isLocked = false;
  try {
    isLocked = lockDescriptor(handle.fd);
  } finally {
    if (!isLocked) await handle.close();
  }
  return isLocked ? handle : undefined;
}

/** Opens or creates a lock file, and does not lock it. */
export function openLockFile(path: string): Promise<FileHandle> {
  return open(path, readWrite, 0o600);
}

/** Any open handle counts as the lock, also that of a virus scanner, so it gets half a second to go away. */
async function openUnshared(path: string): Promise<FileHandle | undefined> {
  for (let attempt = 0; ; attempt++) {
    const handle = await openUnless('EBUSY', path, lockOnWindows);
    if (handle !== undefined || attempt === 10) return handle;
    await pause(50);
  }
}

function openUnless(heldCode: string, path: string, flags: number): Promise<FileHandle | undefined> {
  return open(path, readWrite | flags, 0o600).catch((error: NodeJS.ErrnoException) => {
    if (error.code === heldCode) return undefined;
    throw error;
  });
}
