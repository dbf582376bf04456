import { basename } from 'node:path';
import { EngramError } from '@engram/kernel';
import { readWhole } from './backup-files.js';
import { openPlace, type BackupPlace } from './backup-place.js';
import { decrypt, encrypt, encryptionBytes, readBackupKey } from './encryption.js';
import { isBackupId } from './manifest.js';

/** More than the largest `backup.part_bytes`. */
const fileBytesMax = 2 ** 31;

/**
 * Opens the copy of a backup.
 *
 * @param location A directory, or a URL such as `s3://bucket/prefix/20261224T141500Z-4f2a1b`.
 * @param keyFile The key of an encrypted copy. It must have the id of the backup as its name.
 * @throws EngramError `invalid_argument`
 */
export async function openCopy(location: string, keyFile: string | undefined): Promise<BackupPlace> {
  const place = await openPlace(location);
  if (keyFile === undefined) return place;
  const id = basename(location);
  if (isBackupId(id)) return encrypted(place, id, await readBackupKey(keyFile));
  throw new EngramError(
    'invalid_argument',
    `${location} does not end with the id of a backup, which an encrypted one needs.`,
    {
      hint: 'Give the directory the name that it had when the backup was exported.',
    },
  );
}

/** Encrypts what is written, and decrypts what is read. */
export function encrypted(place: BackupPlace, id: string, key: Buffer): BackupPlace {
  // Nothing of a file is returned before all of it was authenticated, so one file is kept in memory.
  let last: { readonly file: string; readonly bytes: Buffer } | undefined;
  return {
    where: place.where,
    async read(file, from) {
      if (last?.file !== file) {
        const bytes = decrypt(key, id, file, await readWhole(place, file, fileBytesMax));
        if (bytes === undefined) throw notDecrypted(place.where, file);
        last = { file, bytes };
      }
      return last.bytes.subarray(from);
    },
    async size(file) {
      const size = await place.size(file);
      return size === undefined ? undefined : size - encryptionBytes;
    },
    write: (file, bytes) => place.write(file, encrypt(key, id, file, bytes)),
  };
}

function notDecrypted(where: string, file: string): EngramError {
  return new EngramError(
    'store_damaged',
    `${file} of the backup in ${where} cannot be decrypted: it is damaged, or the key is wrong.`,
    {
      hint: 'Name the key file with which it was exported, or use another copy of this backup.',
      details: { file },
    },
  );
}
