/** Whole commands, from their start to their exit, beside an empty Node.js. */
import { execFileSync } from 'node:child_process';
import { engramCommand } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import type { Finding } from '../figure.js';
import { ratioOf } from '../rounds.js';
import type { Workload } from './workload.js';

export function timeCommands(world: BenchContext, url: string, work: Workload): Finding[] {
  const env = { HOME: world.directory() };
  const msOf = (argv: readonly string[]): number => {
    const began = performance.now();
    execFileSync(process.execPath, argv, { env, stdio: 'pipe' });
    return performance.now() - began;
  };
  const commands = { recall: () => [work.cue()], list: () => [], store: () => [work.text()] };
  return Object.entries(commands).map(([name, argumentsOf]) => {
    const [ours, empty]: [number[], number[]] = [[], []];
    while (ours.length < world.sizes.starts) {
      ours.push(msOf([...engramCommand('build'), name, ...argumentsOf(), '--url', url]));
      empty.push(msOf(['--eval', '0']));
    }
    return ratioOf(`engram ${name} ÷ an empty Node.js`, ours, empty, 'ms');
  });
}
