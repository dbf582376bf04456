import type { BackupShelf, ShelfPart } from './backup-shelf.js';
import { exportBackup } from './export-backup.js';

/** What was copied. */
export interface SyncedBackups {
  readonly backups: number;
  /** Parts of the archive. */
  readonly increments: number;
}

/**
 * Copies all backups and the archive of the log, as far as the destination lacks them. The archive is copied in order, so the copy has no gap
 * when this is interrupted.
 */
export async function syncBackups(
  from: BackupShelf,
  to: BackupShelf,
  onCopied: (id: string) => void = () => undefined,
): Promise<SyncedBackups> {
  // Read first: the parts that it follows are then there.
  const quiet = await from.quietTime();
  const copied = { backups: 0, archive: 0 } satisfies Record<ShelfPart, number>;
  for (const part of ['backups', 'archive'] as const) {
    const known = new Set(await to.ids(part));
    for (const id of await from.ids(part)) {
      if (known.has(id)) continue;
      await exportBackup(await from.open(part, id), () => to.open(part, id));
      copied[part] += 1;
      onCopied(id);
    }
  }
  if (quiet) await to.noteQuietTime(quiet);
  return { backups: copied.backups, increments: copied.archive };
}
