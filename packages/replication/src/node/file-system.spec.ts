import {
  constants,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { watchSyncs } from '../../../../tools/testing/test-syncs.js';
import { createWhole, nodeFileSystem } from './file-system.js';

let directory: string;
beforeEach(() => void (directory = realpathSync(mkdtempSync(join(tmpdir(), 'engram-files-')))));
afterEach(() => rmSync(directory, { recursive: true }));

test('a whole file is synced before it replaces the old one, and its directory afterwards', async () => {
  const path = join(directory, 'file');
  writeFileSync(path, 'old');
  const syncs = await watchSyncs(() =>
    readdirSync(directory)
      .sort()
      .map((name) => readFileSync(join(directory, name), 'utf8')),
  );
  await createWhole(nodeFileSystem, directory, path, Buffer.from('new'));
  expect(syncs).toEqual([
    ['file', ['old', 'new']],
    ['directory', ['new']],
  ]);
});

test('a file offers durable writes only on Linux, through a descriptor with O_DSYNC', async () => {
  const path = join(directory, 'file');
  writeFileSync(path, '');
  const file = await nodeFileSystem.openForWriting(path);
  try {
    expect(file.writeDurably !== undefined).toBe(process.platform === 'linux');
    if (file.writeDurably) expect(flagsOf(path).filter((flags) => flags & constants.O_DSYNC)).toHaveLength(1);
  } finally {
    await file.close();
  }
});

/** The flags with which this process has a file open. */
function flagsOf(path: string): number[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      if (readlinkSync(`/proc/self/fd/${fd}`) !== path) return [];
    } catch {
      // The listing had a descriptor of its own.
      return [];
    }
    return [Number.parseInt(/flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))![1]!, 8)];
  });
}
