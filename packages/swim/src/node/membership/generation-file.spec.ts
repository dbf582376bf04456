import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { GenerationFile } from './generation-file.js';

let directory: string;
beforeEach(async () => void (directory = await mkdtemp(join(tmpdir(), 'swim-epoch-'))));
afterEach(() => rm(directory, { recursive: true }));

test('every start has a higher generation, even when the clock was set back', async () => {
  expect(await new GenerationFile(directory).next(1_000)).toBe(1_000);
  expect(await new GenerationFile(directory).next(500)).toBe(1_001);
  expect(await new GenerationFile(directory).next(2_000)).toBe(2_000);
});

test('a generation that was raised at run time counts at the next start', async () => {
  const file = new GenerationFile(directory);
  await file.next(10);
  await Promise.all([file.raise(12), file.raise(11)]);
  expect(await readFile(join(directory, 'swim-epoch'), 'utf8')).toBe('12\n');
  expect(await new GenerationFile(directory).next(1)).toBe(13);
});

test('a write that fails keeps the old generation, and can be repeated', async () => {
  const file = new GenerationFile(directory);
  const path = join(directory, 'swim-epoch');
  await file.next(10);
  await mkdir(`${path}.new`);
  await expect(file.raise(12)).rejects.toThrow();
  expect(await readFile(path, 'utf8')).toBe('10\n');
  await rm(`${path}.new`, { recursive: true });
  await file.raise(12);
  expect(await readFile(path, 'utf8')).toBe('12\n');
});

test('a generation that nobody would believe after a restart is replaced by a plausible one', async () => {
  await writeFile(join(directory, 'swim-epoch'), `${5 * 2 ** 32}\n`);
  expect(await new GenerationFile(directory).next(1_000)).toBe(1_000 + 2 ** 31);
  expect(await new GenerationFile(directory).next(1_000)).toBe(1_001 + 2 ** 31);
});

test('a missing directory is created, and contains only the file', async () => {
  const deeper = join(directory, 'a', 'b');
  await new GenerationFile(deeper).next(7);
  expect(await readdir(deeper)).toEqual(['swim-epoch']);
});

test.each(['', 'seven\n', '7', '-7\n', '9999999999999999\n'])(
  'a file that contains %j is refused, and the error names it',
  async (text) => {
    await writeFile(join(directory, 'swim-epoch'), text);
    await expect(new GenerationFile(directory).next(1)).rejects.toMatchObject({
      code: 'store_damaged',
      message: expect.stringContaining('swim-epoch'),
    });
  },
);

test('an unusable directory is refused', async () => {
  await writeFile(join(directory, 'file'), '');
  await expect(new GenerationFile(join(directory, 'file', 'x')).next(1)).rejects.toMatchObject({
    code: 'invalid_argument',
  });
});

test('the file stays in its relative directory when the working directory changes', async () => {
  const original = process.cwd();
  try {
    process.chdir(directory);
    const file = new GenerationFile('data');
    await file.next(10);
    process.chdir('data');
    await file.raise(12);
  } finally {
    process.chdir(original);
  }
  expect(await readFile(join(directory, 'data', 'swim-epoch'), 'utf8')).toBe('12\n');
});
