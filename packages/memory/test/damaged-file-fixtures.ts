/** What both tiers of damaged-file.spec.ts use. */
import { copyFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { expect } from 'vitest';
import { fakeLog } from './fake-log.js';
import { MapModel, seenInModel, seenInStore } from './map-model.js';
import { inTempDirectory } from './temp-directory.js';
import { openMemoryStore } from '../src/node/memory-store.js';
import type { LoggedOperation } from '../src/node/records/operation.js';

const wholeLog = fakeLog('damage', 1_200, 400).map((logged, i) => (i % 50 === 0 ? withLongContent(logged) : logged));

interface StoreFile {
  readonly directory: string;
  readonly file: string;
  readonly bytes: Buffer;
  /** Fails unless the store in the directory has exactly what was stored. */
  expectIntact(): Promise<void>;
}

export async function withStoreFile(use: (given: StoreFile) => Promise<void>, operations = Infinity): Promise<void> {
  const log = wholeLog.slice(0, operations);
  await inTempDirectory(async (directory) => {
    const model = new MapModel();
    const store = await openMemoryStore({ directory: join(directory, 'good') });
    for (let i = 0; i < log.length; i += 100) {
      store.apply(log.slice(i, i + 100));
      await store.flush();
    }
    await store.close();
    for (const logged of log) model.apply(logged);
    const nowMs = 1_700_000_000_000 + model.lsn;
    const expected = seenInModel(model, nowMs);

    const file = join(directory, 'data.mdb');
    await copyFile(join(directory, 'good', 'data.mdb'), file);
    await use({
      directory,
      file,
      bytes: await readFile(file),
      async expectIntact() {
        const opened = await openMemoryStore({ directory });
        try {
          expect(seenInStore(opened, nowMs)).toEqual(expected);
        } finally {
          await opened.close();
        }
      },
    });
  });
}

/**
 * True if opening is refused with the right error, false if the store opens and is complete. Anything else fails the
 * test.
 */
export async function refusedAsDamaged(directory: string, expectIntact: () => Promise<void>): Promise<boolean> {
  try {
    await expectIntact();
    return false;
  } catch (error) {
    if (!(error instanceof EngramError)) throw error;
    expect(error.code).toBe('store_damaged');
    expect(error.message).toContain(directory);
    expect(error.details).toMatchObject({ directory });
    return true;
  }
}

/** Long enough for lmdb to store it on overflow pages. */
function withLongContent(logged: LoggedOperation): LoggedOperation {
  if (logged.operation?.kind !== 'store') return logged;
  const memory = { ...logged.operation.memory, content: `${logged.operation.memory.content} `.repeat(300) };
  return { ...logged, operation: { ...logged.operation, memory } };
}
