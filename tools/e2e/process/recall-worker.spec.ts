/** A thread that cannot start costs only speed, so no other test would notice that a build lacks its entry. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';

test.each(['apps/server', 'packages/memory'])('the build of %s has a recall thread that starts', async (project) => {
  const worker = new Worker(new URL(`../../../${project}/dist/recall-worker.js`, import.meta.url), {
    workerData: { signals: new SharedArrayBuffer(8) },
    execArgv: [],
  });
  onTestFinished(async () => void (await worker.terminate()));
  expect(await once(worker, 'message')).toEqual(['ready']);
});
