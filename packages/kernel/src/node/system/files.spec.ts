import { open, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { syncDirectory } from './files.js';

test('the sync of a directory fails if the disk does, and not if the file system has no such call', async () => {
  const any = await open(import.meta.filename);
  await any.close();
  const sync = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'sync');
  onTestFinished(() => sync.mockRestore());
  sync.mockRejectedValueOnce({ code: 'EIO' }).mockRejectedValueOnce({ code: 'EINVAL' });
  await expect(syncDirectory(tmpdir())).rejects.toEqual({ code: 'EIO' });
  await expect(syncDirectory(tmpdir())).resolves.toBeUndefined();
});
