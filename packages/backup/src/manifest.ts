/**
 * A backup is a directory of files:
 *
 * ```text
 * manifest.json   written last: what the backup is, and each part with its length and SHA-256
 * part-000001     { length (u32, little-endian) | chunk } …, to be restored in this order
 * part-000002
 * ```
 *
 * A chunk has the state of some spaces, or entries of the log. Without a manifest there is no backup.
 */
import { createHash } from 'node:crypto';
import { EngramError } from '@engram/kernel';

/** The formats that this release restores. A backup names the oldest one that has all its operations. */
const backupFormats = [1, 2];

export const manifestName = 'manifest.json';

/** A file of a backup. */
export interface BackupPart {
  readonly name: string;
  readonly bytes: number;
  /** In hexadecimal digits. */
  readonly sha256: string;
}

/** What a backup is. The names are those of the file. */
export interface BackupManifest {
  readonly format: number;
  readonly id: string;
  readonly description: string;
  /** The release that made it. */
  readonly version: string;
  /** Absent for a node that ran alone. */
  readonly cluster_id?: string;
  /** The node that made it. */
  readonly node: string;
  readonly started_at: string;
  /** Only in an archive of the log: the moment at which this part of it continues. */
  readonly continues_at?: string;
  /** The moment of the backup: it has the writes that were acknowledged before, and none that began later. */
  readonly taken_at: string;
  readonly partitions: number;
  /** The last entry of each partition that has any: partition, epoch, sequence number. */
  readonly positions: readonly (readonly [number, number, number])[];
  readonly parts: readonly BackupPart[];
}

/** The text of the file. It contains its own checksum, because a flipped bit in a position would not be noticed otherwise. */
export function manifestText(manifest: BackupManifest): string {
  const text = JSON.stringify(manifest);
  return `{"sha256":"${createHash('sha256').update(text).digest('hex')}","manifest":${text}}\n`;
}

/** @throws EngramError `store_damaged` for a damaged file, `invalid_argument` for one of a newer release */
export function readManifest(text: string, where: string): BackupManifest {
  let manifest: BackupManifest | undefined;
  try {
    manifest = (JSON.parse(text) as { manifest?: BackupManifest }).manifest;
  } catch {
    // Said below.
  }
  if (typeof manifest !== 'object' || manifest === null || manifestText(manifest) !== text)
    throw new EngramError('store_damaged', `The manifest of the backup in ${where} is damaged or truncated.`, {
      hint: 'Use another copy of this backup, or another backup.',
    });
  if (!backupFormats.includes(manifest.format))
    throw new EngramError(
      'invalid_argument',
      `The backup in ${where} is in format ${manifest.format}, written by Engram ${manifest.version}; this release reads format ${backupFormats.join(' and ')}.`,
      { hint: `Use Engram ${manifest.version} or newer.` },
    );
  return manifest;
}

/** The size of all parts. */
export function bytesOf({ parts }: Pick<BackupManifest, 'parts'>): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * Names of backups: the second, then the millisecond and the random number in hexadecimal digits. So their order is that of their
 * making.
 *
 * @param random Below 4096.
 */
export function backupIdAt(nowMs: number, random: number): string {
  const hex = (value: number): string => value.toString(16).padStart(3, '0');
  return `${new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '')}-${hex(nowMs % 1_000)}${hex(random)}`;
}

/** Nothing that matches can leave the directory of the backups. */
export function isBackupId(text: string): boolean {
  return /^\d{8}T\d{6}Z-[0-9a-f]{6}$/.test(text);
}

export function isPartName(text: string): boolean {
  return /^part-\d{6}$/.test(text);
}
