/** On Node.js 20, the launcher must reach V8's memory reducer before anything else starts its timer. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const program = join(import.meta.dirname, '../../../../apps/server/bin/engram.js');

/** Starts a node. The result tells how often the timer of the reducer has fired. */
function start(...args: string[]): () => number {
  const directory = mkdtempSync(join(tmpdir(), 'engram-reducer-'));
  const flags = ['--data-dir', directory, '--http-port', '0', '--grpc-port', '0', ...args];
  const node = spawn(process.execPath, ['--trace-gc-verbose', program, 'start', ...flags]);
  const exited = once(node, 'exit');
  let trace = '';
  node.stdout.on('data', (part) => (trace += part));
  onTestFinished(async () => {
    node.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  });
  return () => trace.match(/Memory reducer: \w+ alloc/g)?.length ?? 0;
}

test.skipIf(!process.version.startsWith('v20.'))(
  'the memory reducer runs in the node of agents, but not in a server',
  { meta: { skipReason: 'later versions have a flag for it' } },
  async () => {
    const [ofServer, ofAgents] = [start(), start('--stop-when-idle', '1h')];
    await expect.poll(ofAgents, { timeout: 60_000 }).toBeGreaterThan(1);
    expect(ofServer()).toBe(0);
  },
);
