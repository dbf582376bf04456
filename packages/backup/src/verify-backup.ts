import { operationsOfChunk } from '@engram/engine/internal/node';
import { EngramError } from '@engram/kernel';
import { versionOfReceipt } from '@engram/memory/internal/node';
import { manifestOf, readPart, type BackupFiles } from './backup-files.js';
import { framesOf } from './frames.js';
import type { BackupManifest } from './manifest.js';

/** A backup that was read completely. */
export interface VerifiedBackup {
  readonly manifest: BackupManifest;
  /** Number of operations by kind. One that was written during the backup may be in it twice. */
  readonly operations: { readonly stored: number; readonly forgotten: number; readonly others: number };
}

const groupBytes = 2 ** 20;

/**
 * Reads everything in a backup as a restore does.
 *
 * @param onProgress Receives the bytes that were read.
 * @throws EngramError `store_damaged`, which names the file
 */
export async function verifyBackup(
  files: BackupFiles,
  onProgress: (bytes: number, manifest: BackupManifest) => void = () => undefined,
): Promise<VerifiedBackup> {
  const manifest = await manifestOf(files);
  const operations = { stored: 0, forgotten: 0, others: 0 };
  let bytes = 0;
  for (const part of manifest.parts) {
    let fault: unknown;
    for await (const group of readPart(files, part, groupBytes)) {
      bytes += group.length;
      // The checksum at the end says more than what a flipped bit does to an operation.
      try {
        if (fault === undefined) count(group, operations);
      } catch (error) {
        fault = error;
      }
      onProgress(bytes, manifest);
    }
    if (fault !== undefined)
      throw new EngramError(
        'store_damaged',
        `${part.name} of the backup in ${files.where}: ${(fault as Error).message}`,
        {
          cause: fault,
        },
      );
  }
  return { manifest, operations };
}

function count(group: Buffer, operations: { stored: number; forgotten: number; others: number }): void {
  for (const chunk of framesOf(group))
    for (const operation of operationsOfChunk(chunk)) {
      const forgets = operation.kind === 'forget' && versionOfReceipt(operation.id) === undefined;
      operations[operation.kind === 'store' ? 'stored' : forgets ? 'forgotten' : 'others'] += 1;
    }
}
