import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openNetwork } from './membership/network.js';

/** Runs this program again in a network namespace, with an empty home and no settings from the environment. */
export async function runIsolated(): Promise<void> {
  const network = await openNetwork();
  if (network.uncounted !== undefined) console.error(`uses the loopback of this machine: ${network.uncounted}`);
  const home = mkdtempSync(join(tmpdir(), 'engram-bench-'));
  const [command, ...args] = network.inside([
    process.execPath,
    ...process.execArgv,
    ...process.argv.slice(1),
    '--isolated',
  ]);
  const child = spawn(command!, args, { stdio: 'inherit', env: { HOME: home, PATH: process.env['PATH'] } });
  const [code] = (await once(child, 'exit')) as [number | null];
  network.close();
  rmSync(home, { recursive: true, force: true });
  process.exitCode = code ?? 1;
}
