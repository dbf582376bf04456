import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SimulatedFileSystem } from './simulated-file-system.js';

test('a simulated disk refuses a name twice, counts its space, and keeps a removed file until the directory is synced', async () => {
  const [disk, directory] = [new SimulatedFileSystem(), join('/', 'log')];
  const path = join(directory, 'a');
  await (await disk.create(path)).write(Uint8Array.of(1, 2), 1);
  await disk.syncDirectory(directory);
  await expect(disk.create(path)).rejects.toMatchObject({ code: 'EEXIST' });
  disk.sizeBytes = 10;
  expect(await disk.diskSpace()).toEqual({ freeBytes: 7, sizeBytes: 10 });

  await disk.remove(path);
  await expect(disk.readWhole(path)).rejects.toMatchObject({ code: 'ENOENT' });
  expect([...disk.contents()]).toEqual([[path, Uint8Array.of(0, 1, 2)]]);
  await disk.syncDirectory(directory);
  expect([...disk.contents()]).toEqual([]);
});

test('without descriptors nothing can be opened, and an open file goes on working', async () => {
  const [disk, directory] = [new SimulatedFileSystem(), join('/', 'log')];
  const path = join(directory, 'a');
  const file = await disk.create(path);
  disk.isOutOfDescriptors = true;

  await expect(disk.create(join(directory, 'b'))).rejects.toMatchObject({ code: 'EMFILE' });
  for (const call of ['openForWriting', 'openForReading', 'readWhole', 'list', 'syncDirectory'])
    await expect(disk[call](path)).rejects.toMatchObject({ code: 'EMFILE' });
  await file.write(Uint8Array.of(1), 0);
  await file.dataSync();

  disk.isOutOfDescriptors = false;
  expect(await disk.readWhole(path)).toEqual(Uint8Array.of(1));
});
