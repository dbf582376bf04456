import { chmod, stat } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { inTempDirectory } from '../../../test/temp-directory.js';
import { openMemoryStore } from '../memory-store.js';

test.skipIf(process.platform === 'win32')(
  'other users of the machine cannot read the store, even if its directory was open to them',
  { meta: { skipReason: 'Windows has no file modes' } },
  () =>
    inTempDirectory(async (directory) => {
      await chmod(directory, 0o755);
      const store = await openMemoryStore({ directory });
      await store.close();
      expect((await stat(directory)).mode & 0o777).toBe(0o700);
    }),
);
