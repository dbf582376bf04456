import { open, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { syncDirectory, syncFile } from './files.js';

test('the sync of a directory fails if the disk does, and not if the file system has no such call', async () => {
  const any = await open(import.meta.filename);
  await any.close();
  const sync = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'sync');
  onTestFinished(() => sync.mockRestore());
  sync.mockRejectedValueOnce({ code: 'EIO' }).mockRejectedValueOnce({ code: 'EINVAL' });
  await expect(syncDirectory(tmpdir())).rejects.toEqual({ code: 'EIO' });
  await expect(syncDirectory(tmpdir())).resolves.toBeUndefined();
});

test.each([
  ['all', 'fsync'],
  ['data', 'fdatasync'],
] as const)('a handle that cannot sync %s, like that of Yarn, is synced by its descriptor', async (what, syscall) => {
  const refuse = (): never => {
    throw new Error('Method not implemented.');
  };
  const file = { fd: 2 ** 30, sync: refuse, datasync: refuse } as unknown as FileHandle;
  await expect(syncFile(file, what)).rejects.toMatchObject({ code: 'EBADF', syscall });
});
