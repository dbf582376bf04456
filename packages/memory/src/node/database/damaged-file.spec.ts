import { truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { inTempDirectory } from '../../../test/temp-directory.js';
import { openMemoryStore } from '../memory-store.js';
import { withStoreFile, refusedAsDamaged } from '../../../test/damaged-file-fixtures.js';

describe('a damaged store file', () => {
  test('a truncated file is refused with its path, or opens without loss @slow', () =>
    withStoreFile(async ({ directory, file, bytes, expectIntact }) => {
      const random = Random.fromSeed('cut');
      const lengths = [
        1,
        100,
        511,
        512,
        4_096,
        8_192,
        8_193,
        ...Array.from({ length: 40 }, () => random.below(bytes.length)),
      ];
      let refused = 0;
      for (const length of lengths) {
        await writeFile(file, bytes);
        await truncate(file, length);
        if (await refusedAsDamaged(directory, expectIntact)) refused++;
      }
      // Only the end of the file can consist of free pages.
      expect(refused).toBeGreaterThan(lengths.length - 5);
    }));

  test('a flipped bit in the text of a memory is refused, not returned', () =>
    withStoreFile(async ({ directory, file, bytes, expectIntact }) => {
      const damaged = Buffer.from(bytes);
      // Every occurrence of the word, because some are on pages that are no longer in use.
      for (let at = damaged.indexOf('lighthouse'); at >= 0; at = damaged.indexOf('lighthouse', at)) damaged[at]! ^= 1;
      await writeFile(file, damaged);
      expect(await refusedAsDamaged(directory, expectIntact)).toBe(true);
    }, 20));

  test('a file that ends within its first two pages is refused, and says where', () =>
    inTempDirectory(async (directory) => {
      await (await openMemoryStore({ directory })).close();
      for (const [length, why] of [
        [8_191, 'ends inside a page'],
        [512, 'ends inside a page'],
        [511, 'shorter than its first page'],
        [1, 'shorter than its first page'],
      ] as const) {
        await truncate(join(directory, 'data.mdb'), length);
        await expect(openMemoryStore({ directory })).rejects.toMatchObject({
          code: 'store_damaged',
          message: expect.stringContaining(why),
          details: { directory },
        });
      }
    }));

  test('a file that is not a store is refused', () =>
    inTempDirectory(async (directory) => {
      await writeFile(join(directory, 'data.mdb'), 'a letter to Marta\n'.repeat(1_000));
      await expect(openMemoryStore({ directory })).rejects.toMatchObject({
        code: 'store_damaged',
        hint: expect.stringContaining('rebuild'),
      });
    }));

  test('an empty file, as a crash during the first start can leave one, opens as an empty store', () =>
    inTempDirectory(async (directory) => {
      await writeFile(join(directory, 'data.mdb'), '');
      const store = await openMemoryStore({ directory });
      expect(store.applied.lsn).toBe(0);
      await store.close();
    }));

  test('a path that cannot be a directory is refused with its path', () =>
    inTempDirectory(async (directory) => {
      const file = join(directory, 'file');
      await writeFile(file, '');
      await expect(openMemoryStore({ directory: join(file, 'store') })).rejects.toMatchObject({
        code: 'invalid_config',
        message: expect.stringContaining(file),
      });
    }));
});
