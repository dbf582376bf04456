import type { ChildProcess } from 'node:child_process';

const running = new Set<ChildProcess>();

// A single listener, because Node warns about many.
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/**
 * Kills the child when this process ends without having stopped it. A signal only ends up here if it is handled with
 * `process.exit()`.
 */
export function endWithThisProcess(child: ChildProcess): void {
  running.add(child);
  child.once('exit', () => running.delete(child));
}
