import { linkSync, mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { segmentFilesIn } from './segment-files.js';

test('large files are written whole and removed, and one that is shared by a link keeps its bytes', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-segment-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = segmentFilesIn(directory);
  const chunks = Array(17).fill(new Uint8Array(2 ** 20));
  for (const file of [1, 2]) await files.write(file, 17 * 2 ** 20, chunks);
  linkSync(join(directory, '2.segment'), join(directory, 'copy'));
  // Windows allows few users a symbolic link to a file.
  if (process.platform !== 'win32') symlinkSync(join(directory, 'copy'), join(directory, '3.segment'));

  for (const file of [1, 2, 3, 4]) await files.remove(file);

  expect(files.list()).toEqual([]);
  expect(statSync(join(directory, 'copy')).size).toBe(17 * 2 ** 20);
});

test.each([
  ['in steps', false, 2],
  ['not at all once a stop waits for it', true, 0],
])('a file is synced %s', async (_, isStopping, syncs) => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-segment-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const handle = await open(join(directory, 'any'), 'w');
  await handle.close();
  const datasync = vi.spyOn(Object.getPrototypeOf(handle), 'datasync');
  onTestFinished(() => datasync.mockRestore());
  const files = segmentFilesIn(directory);

  const written = files.write(1, 17 * 2 ** 20, Array(17).fill(new Uint8Array(2 ** 20)));
  if (isStopping) files.hurry();
  await written;

  expect([datasync.mock.calls.length, statSync(join(directory, '1.segment')).size]).toEqual([syncs, 17 * 2 ** 20]);
});
