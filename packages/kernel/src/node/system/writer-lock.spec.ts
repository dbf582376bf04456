import childProcess, { type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { listenAlone } from './socket-lock.js';
import { lockForWriting } from './writer-lock.js';

let root: string;
let directory: string;
let file: string;
let started: ChildProcess[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'engram-lock-'));
  // Longer than the path of a socket may be.
  directory = join(root, 'd'.repeat(120));
  mkdirSync(directory);
  file = join(directory, 'engram.lock');
  started = [];
});
afterEach(async () => {
  await Promise.all(started.map(kill));
  rmSync(root, { recursive: true, force: true });
});

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

test('of several calls of one process one gets the lock, until it releases it', async () => {
  const outcomes = await Promise.allSettled([1, 2, 3].map(() => lockForWriting(file, 'The log')));
  const unlocks = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  expect(unlocks).toHaveLength(1);
  await unlocks[0]!();

  const unlock = await lockForWriting(file, 'The log');
  await unlocks[0]!();
  await expect(lockForWriting(file, 'The log')).rejects.toMatchObject({ code: 'data_directory_locked' });
  await unlock();
});

describe.skipIf(process.platform !== 'linux')('on Linux', { meta: { skipReason: 'this is not Linux' } }, () => {
  test('a holder without flock keeps out a contender that has it', async () => {
    const stop = await listenAlone(file);
    await expect(lockForWriting(file, 'The log').finally(stop)).rejects.toMatchObject({
      code: 'data_directory_locked',
    });
  });

  test('a holder with flock keeps out a contender that lacks it, until it releases the lock', async () => {
    const unlock = await lockForWriting(file, 'The log');
    const spawn = vi.spyOn(childProcess, 'spawn').mockImplementation(() => {
      throw new Error('flock is missing');
    });
    syncBuiltinESMExports();
    onTestFinished(() => (spawn.mockRestore(), syncBuiltinESMExports()));
    await expect(lockForWriting(file, 'The log').finally(unlock)).rejects.toMatchObject({
      code: 'data_directory_locked',
    });
    await (await lockForWriting(file, 'The log'))();
  });

  test('contenders without flock never hold a file together, and leave nothing behind', async () => {
    const other = await listenAlone(join(directory, 'other.lock'));
    const stops = (await Promise.all([1, 2, 3, 4].map(() => listenAlone(file)))).filter((stop) => stop !== undefined);
    expect(stops.length).toBeLessThan(2);
    for (const stop of [...stops, other!]) await stop();
    expect(readdirSync(directory)).toEqual([]);
  });
});
