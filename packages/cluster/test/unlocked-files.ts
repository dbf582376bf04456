import { nodeFileSystem, type LogFileSystem } from '@engram/replication';

const { lock: _lock, ...files } = nodeFileSystem;

/** Real files without the lock of their directory, which may start a process. */
export const unlockedFiles: LogFileSystem = files;
