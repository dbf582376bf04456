import { open, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { removePath, replaceFile, syncDirectory, syncFile, type DirectoryGuard } from '@engram/kernel/internal/node';
import { codeOf } from '../transport/udp-transport.js';

/** Small files that are read and written whole. */
export interface TextFiles {
  /** Resolves with undefined if the file does not exist. */
  read(path: string): Promise<string | undefined>;
  /** A crash leaves either the old text or the new one. */
  write(path: string, text: string): Promise<void>;
}

export const machineFiles: TextFiles = {
  read: (path) =>
    readFile(path, 'utf8').catch((error: unknown) => {
      if (codeOf(error) === 'ENOENT') return undefined;
      throw error;
    }),

  write: (path, text) => writeWhole(path, text),
};

export async function writeWhole(path: string, text: string, guard?: DirectoryGuard): Promise<void> {
  const beside = `${path}.new`;
  guard?.check();
  // Another user's process may have left it.
  if (guard) await removePath(beside, { force: true });
  const file = await open(beside, 'w', 0o600);
  try {
    await guard?.share(beside);
    await file.writeFile(text);
    await syncFile(file);
  } finally {
    await file.close();
  }
  guard?.check();
  await replaceFile(beside, path);
  await syncDirectory(dirname(path));
}
