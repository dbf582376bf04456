import { randomFillSync } from 'node:crypto';
import { linkSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { alignedBytes, openDirect, writeDirect } from './direct-writes.js';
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

test.each([true, false])(
  'a file has its chunks in order, whichever are whole blocks (passing: %s)',
  async (isPassing) => {
    const directory = mkdtempSync(join(tmpdir(), 'engram-segment-files-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const whole = () => alignedBytes(2 ** 20);
    const shifted = alignedBytes(4_097).subarray(1);
    const chunks = [
      whole(),
      shifted,
      whole(),
      alignedBytes(100),
      whole(),
      alignedBytes(3_996),
      whole(),
      alignedBytes(7),
    ];
    for (const chunk of chunks) chunk.set(randomFillSync(new Uint8Array(chunk.length)));

    await segmentFilesIn(directory).write(1, 2 ** 22, chunks, isPassing);

    expect(readFileSync(join(directory, '1.segment')).equals(Buffer.concat(chunks))).toBe(true);
  },
);

test('where a file system has direct writes, it takes the chunks of a segment', async ({ skip }) => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-segment-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'any'), '');
  const file = await openDirect(join(directory, 'any'));
  skip(file === undefined, 'This file system has none.');
  onTestFinished(() => file.close());

  expect(await writeDirect(file, alignedBytes(2 ** 20), 2 ** 20)).toBe(2 ** 20);
});
