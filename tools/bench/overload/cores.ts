/** Keeps the servers and the load on cores of their own, so that more load does not mean slower servers. Linux only. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';

/** The cores that this process may use. Empty without `taskset`. */
export function allowedCores(): number[] {
  const { stdout } = spawnSync('taskset', ['-c', '-p', `${process.pid}`], { encoding: 'utf8' });
  return [...(stdout?.split(':')[1] ?? '').matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, from, to = from]) =>
    Array.from({ length: Number(to) - Number(from) + 1 }, (_, at) => Number(from) + at),
  );
}

export function pin(pid: number, cores: readonly number[]): void {
  execFileSync('taskset', ['-a', '-c', '-p', cores.join(), `${pid}`]);
}

/** Starts processes that only use CPU time. They also end by themselves, should this process be killed. */
export function spin(processes: number, core: number, forMs: number): void {
  const loop = `while ((SECONDS < ${Math.ceil(forMs / 1_000) + 2})); do :; done`;
  for (let at = 0; at < processes; at++)
    spawn('taskset', ['-c', `${core}`, 'bash', '-c', loop], { stdio: 'ignore', timeout: forMs, killSignal: 'SIGKILL' });
}
