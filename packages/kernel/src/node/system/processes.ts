/** A signal that asks a process to stop. */
export type StopSignal = 'SIGTERM' | 'SIGINT' | 'SIGBREAK' | 'SIGHUP';

/**
 * The signals on which a server stops gracefully. Windows delivers Ctrl-C as SIGINT, Ctrl-Break as SIGBREAK and a closed
 * console as SIGHUP. There, a signal that another process sends ends the process at once, whatever its name.
 */
export function stopSignals(): readonly StopSignal[] {
  return process.platform === 'win32' ? ['SIGTERM', 'SIGINT', 'SIGBREAK', 'SIGHUP'] : ['SIGTERM', 'SIGINT'];
}

/** Whether a process with this id exists, of any user. Ids are used again, soonest on Windows, so it may be another one. */
export function isProcessRunning(pid: number): boolean {
  // Zero and negative numbers name groups of processes.
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
