/** A disk that reports an error for each sync, as the kernel tells a process that runs. */
import { spawn, spawnSync } from 'node:child_process';

/**
 * Makes every sync of a running process fail, from when `attached` settles until `detach` is called. That includes its writes
 * to a position in a file, because those of the log sync themselves.
 */
export function traceFailingSync(pid: number): { attached: Promise<void>; detach: () => void } {
  const calls = 'fdatasync,pwrite64';
  const child = spawn('strace', ['-f', '-p', `${pid}`, '-e', `trace=${calls}`, '-e', `inject=${calls}:error=EIO`], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const attached = new Promise<void>((settle, fail) => {
    let output = '';
    child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()).includes('attached') && settle());
    child.once('error', fail);
    child.once('close', () => fail(new Error(`strace ended: ${output}`)));
  });
  return { attached, detach: () => void child.kill('SIGINT') };
}

/**
 * Why the fault cannot be injected on this machine; undefined if it can. Some systems only allow a process to trace
 * its children, which only an attempt shows.
 */
export async function missingStrace(): Promise<string | undefined> {
  const idle = spawn(process.execPath, ['-e', 'setInterval(() => undefined, 1_000)'], { stdio: 'ignore' });
  try {
    const { attached, detach } = traceFailingSync(idle.pid!);
    await attached;
    detach();
    return undefined;
  } catch (error) {
    if (spawnSync('strace', ['-V']).error !== undefined) return 'strace is not installed';
    return `strace may not attach to a process: ${(error as Error).message.trim()}`;
  } finally {
    idle.kill('SIGKILL');
  }
}
