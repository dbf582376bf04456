/** Takes `blob-store.ts` through rollouts and scaling, under load. */
import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { BlobLoad } from './blob-load.js';
import { root, type Programs } from '../programs.js';

export interface Orchestrator {
  /** Where clients reach the service. */
  readonly hosts: () => readonly string[];
  /** Resolves when the step has ended. */
  readonly take: (step: string) => Promise<void>;
}

export async function bundleService({ home }: Programs): Promise<void> {
  // For the native add-on of the lock.
  symlinkSync(join(root, 'node_modules'), join(home, 'node_modules'));
  await build({
    entryPoints: [join(import.meta.dirname, 'blob-store.ts')],
    outfile: join(home, 'blob-store.mjs'),
    bundle: true,
    format: 'esm',
    platform: 'node',
    conditions: ['@engram/source'],
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
  });
}

export async function takeSteps(
  programs: Programs,
  { hosts, take }: Orchestrator,
  steps: readonly string[],
  megabytes: number,
): Promise<void> {
  const load = new BlobLoad(hosts, (line) => programs.note(line));
  await load.fill(megabytes);
  let failed = 0;
  for (const step of steps) {
    const title = /^\d/.test(step) ? `scale to ${step}` : step;
    programs.note(`step: ${title}`);
    const { seconds, calls, failures, slowestMs, readBack } = await load.during(() => take(step));
    console.log(
      `  ${title.padEnd(12)}${seconds.toFixed(1).padStart(6)} s  ${failures.length} of ${calls} calls failed, slowest ${slowestMs.toFixed(0)} ms; all ${readBack} writes read back`,
    );
    for (const failure of failures.slice(0, 3)) console.log(`    ${failure}`);
    failed += failures.length;
  }
  printLongestLeave(dirname(programs.logOf('timeline')));
  if (failed > 0) throw new Error(`${failed} calls have failed`);
}

function printLongestLeave(logs: string): void {
  const [longest] = readdirSync(logs)
    .flatMap((file) => [...readFileSync(join(logs, file), 'utf8').matchAll(/left with (\d+) bytes in (\d+) ms/g)])
    .map(([, bytes, ms]) => ({ megabytes: Number(bytes) / 1e6, seconds: Number(ms) / 1_000 }))
    .toSorted((a, b) => b.seconds - a.seconds);
  if (!longest) return;
  const { megabytes, seconds } = longest;
  console.log(
    `  longest leave: ${seconds.toFixed(1)} s, waiting included, of a node with ${megabytes.toFixed(1)} MB (${(megabytes / seconds).toFixed(2)} MB/s)`,
  );
}
