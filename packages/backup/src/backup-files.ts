/** Reads backups, wherever they are, and checks every byte of them. */
import { createHash } from 'node:crypto';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { isEncrypted } from './encryption.js';
import { groupsOfFrames } from './frames.js';
import { isBackupId, manifestName, readManifest, type BackupManifest, type BackupPart } from './manifest.js';

/** The files of one backup. */
export interface BackupFiles {
  /** A path or a URL, for messages. */
  readonly where: string;
  /** A piece of a file from this byte on. Empty at the end of the file. */
  read(file: string, from: number): Promise<Buffer>;
}

const pieceBytes = 4 * 2 ** 20;
const manifestBytesMax = 64 * 2 ** 20;

/** A backup in a directory of this machine. */
export function filesIn(directory: string): BackupFiles {
  return {
    where: directory,
    read: (file, from) => readPiece(join(directory, file), from, pieceBytes),
  };
}

/** Up to `bytesMax` bytes of a file. Empty at its end. */
export async function readPiece(path: string, from: number, bytesMax: number): Promise<Buffer> {
  const handle = await open(path);
  try {
    const buffer = Buffer.allocUnsafe(bytesMax);
    return buffer.subarray(0, (await handle.read(buffer, 0, bytesMax, from)).bytesRead);
  } finally {
    await handle.close();
  }
}

/** @throws EngramError `invalid_argument` if there is no backup, `store_damaged` if its manifest is damaged */
export async function manifestOf(files: BackupFiles): Promise<BackupManifest> {
  const bytes = await readWhole(files, manifestName, manifestBytesMax).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') throw await noBackup(files.where);
    throw error;
  });
  if (isEncrypted(bytes))
    throw new EngramError('invalid_argument', `The backup in ${files.where} is encrypted.`, {
      hint: 'Name the key file with which it was exported: --key-file FILE.',
    });
  return readManifest(bytes.toString('utf8'), files.where);
}

/** A whole file. @throws EngramError `store_damaged` if it is longer than it can be */
export async function readWhole(files: BackupFiles, file: string, bytesMax: number): Promise<Buffer> {
  const pieces: Buffer[] = [];
  for (let length = 0; length <= bytesMax; length += pieces.at(-1)!.length) {
    const piece = await files.read(file, length);
    if (piece.length === 0) return Buffer.concat(pieces);
    pieces.push(piece);
  }
  throw damaged(files, { name: file }, `is longer than ${bytesMax} bytes`);
}

/** Names the backups in the directory, if it has any. */
async function noBackup(where: string): Promise<EngramError> {
  const names = (await readdir(where).catch(() => [])).filter(isBackupId).sort();
  return new EngramError('invalid_argument', `There is no complete backup in ${where}: it has no ${manifestName}.`, {
    hint:
      names.length === 0
        ? 'Name the directory of a backup, which has a manifest and its parts.'
        : `Name one of the backups in it, such as ${join(where, names.at(-1)!)}.`,
  });
}

/**
 * Reads a part in groups of whole frames, and checks its length and its checksum.
 *
 * @param groupBytes The size of the groups.
 * @throws EngramError `store_damaged` at the end, if the part is not what the manifest says
 */
export async function* readPart(files: BackupFiles, part: BackupPart, groupBytes: number): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  let length = 0;
  async function* pieces(): AsyncGenerator<Buffer> {
    for (;;) {
      const piece = await files.read(part.name, length).catch((error: NodeJS.ErrnoException) => {
        throw error.code === 'ENOENT' ? damaged(files, part, 'is missing') : error;
      });
      if (piece.length === 0) return;
      hash.update(piece);
      length += piece.length;
      if (length > part.bytes) throw damaged(files, part, `is longer than ${part.bytes} bytes`);
      yield piece;
    }
  }
  yield* groupsOfFrames(pieces(), groupBytes);
  if (length < part.bytes) throw damaged(files, part, `has ${length} of ${part.bytes} bytes`);
  if (hash.digest('hex') !== part.sha256) throw damaged(files, part, 'does not match its checksum');
}

function damaged({ where }: BackupFiles, { name }: Pick<BackupPart, 'name'>, complaint: string): EngramError {
  return new EngramError('store_damaged', `${name} of the backup in ${where} ${complaint}.`, {
    hint: 'Use another copy of this backup, or another backup. Check the disk.',
    details: { file: name },
  });
}
