import { statfs } from 'node:fs/promises';

/** The size of a file system, and how much of it a process without privileges may still use. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** Measures the file system of a path. */
export async function diskSpace(path: string): Promise<DiskSpace> {
  return diskSpaceOf(await statfs(path));
}

/**
 * Blocks are counted in `frsize`, which only newer versions of Node.js report. `bsize` is the preferred size of a transfer. The
 * two differ on some shared and network file systems.
 */
export function diskSpaceOf(found: { bavail: number; blocks: number; bsize: number; frsize?: number }): DiskSpace {
  const blockBytes = found.frsize || found.bsize;
  return { freeBytes: found.bavail * blockBytes, sizeBytes: found.blocks * blockBytes };
}
