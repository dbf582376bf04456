import { spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';

const START_LIMIT_MS = 60_000;

/** Starts a server with nothing in its environment but a home, and resolves when `probe` has succeeded. */
export async function startPeerProcess(
  [program, ...args]: readonly [string, ...string[]],
  home: string,
  probe: () => Promise<unknown>,
  user: Pick<SpawnOptions, 'uid' | 'gid'> = {},
): Promise<{ readonly pid: number; stop(): Promise<unknown> }> {
  const child = spawn(program, args, { ...user, cwd: home, env: { HOME: home }, stdio: ['ignore', 'ignore', 'pipe'] });
  endWithThisProcess(child);
  let output = '';
  child.stderr.on('data', (text: Buffer) => (output = (output + text.toString()).slice(-2_000)));
  const ended = once(child, 'exit');
  // PostgreSQL takes this signal for a clean stop that does not wait for clients.
  const stop = (): Promise<unknown> => (child.kill('SIGINT'), ended);
  for (
    const until = performance.now() + START_LIMIT_MS;
    performance.now() < until && child.exitCode === null;
    await pause(50)
  )
    if (
      await probe().then(
        () => true,
        () => false,
      )
    )
      return { pid: child.pid!, stop };
  await stop();
  throw new Error(`${program} did not start:\n${output}`);
}
