import { cp, mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { guardOfDirectory, lockFileName, lossOf } from './directory-guard.js';
import { guardedFiles } from './guarded-files.js';

async function guarded() {
  const parent = await mkdtemp(join(tmpdir(), 'engram-guard-'));
  onTestFinished(() => rm(parent, { recursive: true }));
  const [directory, aside, file] = ['data', 'aside', 'data/log'].map((name) => join(parent, name));
  await mkdir(directory);
  for (const path of [file, join(directory, lockFileName)]) await writeFile(path, '');
  return { directory, aside, file, guard: guardOfDirectory(directory) };
}

test.each([
  ['is removed', ({ directory }) => rm(directory, { recursive: true })],
  ['loses the open file before its lock', ({ file }) => rm(file)],
  ['is replaced by a file', ({ directory, aside }) => rename(directory, aside).then(() => writeFile(directory, ''))],
  [
    'is replaced by its copy',
    ({ directory, aside }) => rename(directory, aside).then(() => cp(aside, directory, { recursive: true })),
  ],
])('a directory that %s is lost', async (_, change) => {
  const place = await guarded();
  expect(lossOf(place.guard, place.file)).toBeUndefined();
  await change(place);
  expect(() => place.guard.check(place.file)).toThrow(`${place.directory} was removed or replaced`);
});

test('a directory to which its path still leads is not lost', async () => {
  const { directory, aside, file, guard } = await guarded();
  await rename(directory, aside);
  await symlink(aside, directory, 'junction');
  expect(lossOf(guard, file)).toBeUndefined();
});

test('guarded files refuse every change after a loss, even if the directory returns, and still read', async () => {
  const { directory, aside, guard } = await guarded();
  class Files {
    #names = ['log'];
    async list() {
      return this.#names;
    }
  }
  const files = guardedFiles(new Files(), guard);
  await rename(directory, aside);
  lossOf(guard);
  await rename(aside, directory);
  for (const change of ['makeDirectory', 'create', 'openForWriting', 'rename', 'remove'])
    await expect(files[change]('log')).rejects.toMatchObject({ code: 'precondition_failed' });
  expect(await files.list()).toEqual(['log']);
});
