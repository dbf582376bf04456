import { open, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { replaceFile, syncDirectory, syncFile } from '@engram/kernel/internal/node';
import { codeOf } from './udp-transport.js';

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

  async write(path, text) {
    const beside = `${path}.new`;
    const file = await open(beside, 'w', 0o600);
    try {
      await file.writeFile(text);
      await syncFile(file);
    } finally {
      await file.close();
    }
    await replaceFile(beside, path);
    await syncDirectory(dirname(path));
  },
};
