import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { lockForWriting } from './writer-lock.js';

const holder = resolve(import.meta.dirname, '../../../test/hold-lock.ts');
/** Gives a process a network of its own, as in a container, where this process may do that. */
const unshare = ['unshare', '--map-root-user', '--net'];
const container = spawnSync(unshare[0]!, [...unshare.slice(1), 'true']).status === 0 ? unshare : [];
const refused = expect.stringContaining('data_directory_locked');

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

async function start(image: string, path = file): Promise<string> {
  const [command, ...args] = [...container, process.execPath, ...process.execArgv, holder, path, image];
  const child = spawn(command!, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  started.push(child);
  const [said] = (await Promise.race([once(child.stdout!, 'data'), once(child, 'close')])) as [unknown];
  return String(said).trim();
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

describe.skipIf(process.platform !== 'linux')('on Linux', { meta: { skipReason: 'this is not Linux' } }, () => {
  test('a process with few descriptors hears of that, and neither takes a held lock nor misses a free one', async () => {
    const program = resolve(import.meta.dirname, '../../../test/lock-with-few-descriptors.ts');
    const limited = ['-c', 'ulimit -n 256; exec "$@"', 'sh', process.execPath, ...process.execArgv, program, file];
    const outcomes = (): string => spawnSync('sh', limited, { encoding: 'utf8' }).stdout.trim();

    expect(outcomes()).toBe('EMFILE,locked');
    await start('with flock');
    expect(outcomes()).toBe('EMFILE,data_directory_locked');
  });

  test.each(['with flock', 'without flock'])(
    'a container %s keeps the lock while it is paused, and loses it when it is killed',
    async (image) => {
      expect(await start(image)).toBe('holds it');
      started[0]!.kill('SIGSTOP');
      expect(await start('with flock')).toEqual(refused);
      expect(await start('without flock')).toEqual(refused);

      await kill(started[0]!);
      expect(await start(image)).toBe('holds it');
      expect(readdirSync(directory)).toHaveLength(image === 'with flock' ? 1 : 2);
    },
  );

  test('neither a released lock nor the copy of a held one stops a container without flock', async () => {
    const unlock = await lockForWriting(file, 'The log');
    copyFileSync(file, join(root, 'copy.lock'));
    expect(await start('without flock', join(root, 'copy.lock'))).toBe('holds it');
    await unlock();
    expect(await start('without flock')).toBe('holds it');
  });
});
