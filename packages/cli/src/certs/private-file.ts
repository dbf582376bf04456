/** Writes keys and certificates durably, and for their owner alone. */
import { rmSync, writeFileSync } from 'node:fs';
import { replaceFileSync, syncName } from '@engram/kernel/internal/node';

export function createPrivateFile(file: string, text: string): void {
  writeFileSync(file, text, { mode: 0o600, flag: 'wx', flush: true });
}

/** A running node may read the file at any moment, so it always is complete. */
export async function replacePrivateFile(file: string, text: string): Promise<void> {
  const next = `${file}.new`;
  rmSync(next, { force: true });
  createPrivateFile(next, text);
  replaceFileSync(next, file);
  await syncName(file);
}
