import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { scratch } from './support.js';

// A stand-in for a system that has no thread left. A real limit would also stop Node.js from starting its own.
const program = `
  import { syncBuiltinESMExports } from 'node:module';
  import threads from 'node:worker_threads';
  const { openCluster } = await import('${new URL('../../src/index.ts', import.meta.url)}');
  (await import('${new URL('../../src/open/thread/thread-code.ts', import.meta.url)}')).threadCode();
  threads.Worker = class { constructor() { throw new Error('EAGAIN'); } };
  syncBuiltinESMExports();
  const cluster = openCluster({ directory: process.argv[1] });
  await cluster.store().increment('runs');
  console.log(JSON.stringify(await cluster.lock('name', () => cluster.store().get('runs'))));
  await cluster.close();`;

test("where no thread can start, the node runs on the application's, with one warning", {
  timeout: 60_000,
}, async () => {
  const loader = new URL('../../../../tools/workspace/typescript.mjs', import.meta.url);
  const flags = [`--import=${loader}`, '--input-type=module', '--eval', program, await scratch()];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, flags);
  expect([stdout.trim(), stderr.match(/^engram: [^,]*/gm)]).toEqual(['1', ['engram: no thread can start']]);
});
