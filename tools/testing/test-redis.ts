/** A real Redis, beside whose adapters the full tier runs ours. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The options of a test or a suite that calls `startRedis`. */
export const needsRedis = {
  skip: spawnSync('redis-server', ['--version']).error !== undefined,
  meta: { skipReason: 'redis-server is not installed' },
};

/** Starts an empty server that saves nothing. `path` is its Unix socket, for `createClient({ socket: { path } })`. */
export async function startRedis(): Promise<{ readonly path: string; close(): Promise<void> }> {
  const directory = await mkdtemp(join(tmpdir(), 'redis-'));
  const path = join(directory, 'socket');
  const server = spawn('redis-server', ['--port', '0', '--unixsocket', path, '--save', ''], {
    cwd: directory,
    env: { PATH: process.env['PATH'], HOME: directory },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const kill = (): boolean => server.kill('SIGKILL');
  process.once('exit', kill);
  const ended = once(server, 'close').finally(() => {
    process.off('exit', kill);
    return rm(directory, { recursive: true });
  });
  await new Promise<void>((resolve, reject) => {
    let output = '';
    server.stdout.on('data', (text: Buffer) => /ready to accept/i.test((output += text)) && resolve());
    ended.then(() => reject(new Error(`redis-server did not start:\n${output}`)), reject);
  });
  return {
    path,
    async close() {
      kill();
      await ended;
    },
  };
}
