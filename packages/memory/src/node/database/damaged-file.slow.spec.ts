import { writeFile } from 'node:fs/promises';
import { Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { withStoreFile, refusedAsDamaged } from '../../../test/damaged-file-fixtures.js';

describe('a damaged store file', () => {
  test('a file partly overwritten with noise is refused with its path, or opens unchanged', () =>
    withStoreFile(async ({ directory, file, bytes, expectIntact }) => {
      const random = Random.fromSeed('noise');
      let refused = 0;
      for (let round = 0; round < 120; round++) {
        const damaged = Buffer.from(bytes);
        const at = random.below(bytes.length);
        damaged.set(random.bytes(Math.min(1 + random.below(600), bytes.length - at)), at);
        await writeFile(file, damaged);
        if (await refusedAsDamaged(directory, expectIntact)) refused++;
      }
      expect(refused).toBeGreaterThan(40);
    }));
});
