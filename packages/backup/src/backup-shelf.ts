/** All backups of a cluster in one place, with the archive of its log: `backup.directory`, or a copy of it. */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { archiveName, untilName, type QuietTime } from './archive-names.js';
import { locationOf, openPlace, type BackupPlace } from './backup-place.js';
import { openCopy } from './encrypted-place.js';
import { isBackupId, manifestName } from './manifest.js';

/** Backups, or the parts of an archive. */
export type ShelfPart = 'backups' | 'archive';

export interface BackupShelf {
  readonly where: string;
  /** The ids of those that are complete, the oldest first. */
  ids(part: ShelfPart): Promise<readonly string[]>;
  open(part: ShelfPart, id: string): Promise<BackupPlace>;
  /** The time without writes since the last part of the archive. */
  quietTime(): Promise<QuietTime | undefined>;
  noteQuietTime(quiet: QuietTime): Promise<void>;
}

/** Sorts after every id, and before the name of the archive. */
const afterEveryId = ':';

/**
 * @param location A directory, or `s3://bucket/prefix`.
 * @param keyFile The key, if the copies are encrypted. Times are not.
 */
export function openShelf(location: string, keyFile: string | undefined): BackupShelf {
  const archive = locationOf(location, archiveName);
  const locationOfPart = (part: ShelfPart): string => (part === 'backups' ? location : archive);
  return {
    where: location,
    async ids(part) {
      const within = locationOfPart(part);
      const complete = within.startsWith('s3://')
        ? (await (await import('./s3-place.js')).listS3(within, afterEveryId)).flatMap((file) =>
            file.endsWith(`/${manifestName}`) ? [file.slice(0, -manifestName.length - 1)] : [],
          )
        : await completeIn(within);
      return complete.filter(isBackupId).sort();
    },
    open: (part, id) => openCopy(locationOf(locationOfPart(part), id), keyFile),
    async quietTime() {
      try {
        return JSON.parse((await (await openPlace(archive)).read(untilName, 0)).toString()) as QuietTime;
      } catch {
        // There is none, or it was just being written.
        return undefined;
      }
    },
    noteQuietTime: async (quiet) => (await openPlace(archive)).write(untilName, Buffer.from(JSON.stringify(quiet))),
  };
}

async function completeIn(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  const isComplete = (name: string): Promise<boolean> =>
    stat(join(directory, name, manifestName)).then(
      () => true,
      () => false,
    );
  const found: string[] = [];
  for (const name of names) if (isBackupId(name) && (await isComplete(name))) found.push(name);
  return found;
}
