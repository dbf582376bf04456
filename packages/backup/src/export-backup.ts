import { EngramError } from '@engram/kernel';
import { manifestOf, readPart, type BackupFiles } from './backup-files.js';
import type { BackupPlace } from './backup-place.js';
import { manifestName, manifestText, type BackupManifest } from './manifest.js';

/** What an export did. */
export interface ExportedBackup {
  readonly manifest: BackupManifest;
  /** Parts that an earlier export had sent already. */
  readonly partsKnown: number;
}

/**
 * Copies a backup to a place. Files that are there already are not sent again, so an interrupted export continues. The manifest is
 * sent last: until then, the copy is no backup.
 *
 * @param openPlace Opens the place for the backup of this id.
 * @throws EngramError `store_damaged` if the backup is damaged, and the errors of the place
 */
export async function exportBackup(
  files: BackupFiles,
  openPlace: (id: string) => Promise<BackupPlace>,
  onProgress: (bytes: number, manifest: BackupManifest) => void = () => undefined,
): Promise<ExportedBackup> {
  const manifest = await manifestOf(files);
  const place = await openPlace(manifest.id);
  const text = manifestText(manifest);
  const known = await place.size(manifestName);
  if (known !== undefined && known !== Buffer.byteLength(text))
    throw new EngramError('precondition_failed', `${place.where} has another backup of the same id.`, {
      hint: 'Choose another destination.',
    });
  let [bytes, partsKnown] = [0, 0];
  for (const part of manifest.parts) {
    if ((await place.size(part.name)) === part.bytes) partsKnown += 1;
    else {
      const pieces: Buffer[] = [];
      // A part is checked before anything of it is sent.
      for await (const piece of readPart(files, part, part.bytes)) pieces.push(piece);
      await place.write(part.name, Buffer.concat(pieces));
    }
    onProgress((bytes += part.bytes), manifest);
  }
  if (known === undefined) await place.write(manifestName, Buffer.from(text));
  return { manifest, partsKnown };
}
