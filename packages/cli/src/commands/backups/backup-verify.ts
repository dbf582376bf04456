import type { BackupFiles } from '@engram/backup/copies';
import type { Cli } from '../cli.js';
import { readableBytes } from '@engram/terminal/tables';

/** Checks a backup and shows how far that is. @throws EngramError `store_damaged` */
export async function verifyWithProgress(cli: Cli, files: BackupFiles) {
  const [{ Progress }, { verifyBackup }, { bytesOf }] = await Promise.all([
    import('@engram/terminal/progress'),
    import('@engram/backup/contents'),
    import('@engram/backup/copies'),
  ]);
  let progress: InstanceType<typeof Progress> | undefined;
  try {
    return await verifyBackup(files, (bytes, manifest) => {
      cli.interrupted.throwIfAborted();
      progress ??= new Progress(cli, { label: 'checking', total: bytesOf(manifest), format: readableBytes });
      progress.update(bytes, readableBytes(bytes));
    });
  } finally {
    progress?.stop();
  }
}
