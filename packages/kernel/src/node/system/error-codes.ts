import { constants } from 'node:os';

/** ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL and ERROR_DISK_QUOTA_EXCEEDED. */
const fullOnWindows: readonly unknown[] = [39, 112, 1_295];

/**
 * Whether an error says that a disk or a quota is full. Node.js has no name for an exceeded quota, only its number,
 * and native add-ons such as lmdb put the number of the system in `code`.
 */
export function isDiskFull(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as { code?: unknown; errno?: unknown };
  if (code === 'ENOSPC' || code === 'EDQUOT') return true;
  if (process.platform === 'win32') return fullOnWindows.includes(code);
  const { ENOSPC, EDQUOT } = constants.errno;
  return code === ENOSPC || code === EDQUOT || errno === -EDQUOT;
}

/** Whether an error says that the process, or the whole machine, has no file descriptor left. Nothing was opened. */
export function isOutOfDescriptors(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown };
  return code === 'EMFILE' || code === 'ENFILE';
}

export const descriptorsHint =
  'Try again. If this recurs, raise the limit of open files (`ulimit -n`), or look for a leak of files or sockets.';

/** Whether a write failed because the reader has closed the pipe. Windows may call that the end of the file. */
export function isBrokenPipe({ code }: NodeJS.ErrnoException): boolean {
  return code === 'EPIPE' || (process.platform === 'win32' && code === 'EOF');
}
