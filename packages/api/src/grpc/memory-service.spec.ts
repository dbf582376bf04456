import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { memoryService } from './memory-service.js';

test('a store stream that breaks makes room for the next one', async () => {
  const { storeStream } = memoryService({ storeStreamsMax: 1, stopping: new AbortController().signal });
  const batches = new PassThrough();
  const first = storeStream(batches).next();
  await expect(storeStream(new PassThrough()).next()).rejects.toMatchObject({ code: 'overloaded' });
  batches.destroy(new Error('reset'));
  await expect(first).rejects.toThrow('reset');
  expect(await storeStream(new PassThrough().end()).next()).toMatchObject({ done: true });
});
