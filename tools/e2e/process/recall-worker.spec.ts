/** A thread that cannot start costs only speed, so no other test would notice that a build lacks its entry. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { openMemoryStore } from '@engram/memory';
import { expect, onTestFinished, test } from 'vitest';

test.each(['apps/server', 'packages/memory'])('the build of %s has a recall thread that starts', async (project) => {
  const worker = new Worker(new URL(`../../../${project}/dist/recall-worker.js`, import.meta.url), {
    workerData: { signals: new SharedArrayBuffer(8) },
    execArgv: [],
  });
  onTestFinished(async () => void (await worker.terminate()));
  expect(await once(worker, 'message')).toEqual(['ready']);
});

test('the build of the server has a thread that checks a store', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-check-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  await (await openMemoryStore({ directory })).close();
  const entry = new URL('../../../apps/server/dist/check-worker.js', import.meta.url);
  const worker = new Worker(entry, { workerData: directory, execArgv: [] });
  expect(await once(worker, 'message')).toEqual([
    { state: expect.any(String), digests: new Map(), keys: expect.any(Int32Array) },
  ]);
});
