import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as whole from './index.js';
import * as onDemand from './on-demand.js';

test('both entry points export the same values', () => {
  expect({ ...onDemand }).toEqual({ ...whole, startClusterNode: onDemand.startClusterNode });
});

test('a node starts with the options as they were at the call', async () => {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'engram-on-demand-'));
  onTestFinished(() => rm(dataDirectory, { recursive: true }));
  const options = { id: 'a', dataDirectory, listen: '127.0.0.1:0' };
  const starting = onDemand.startClusterNode(options);
  options.id = 'b';
  const node = await starting;
  await node.close();
  expect(node.id).toBe('a');
});

test.each([undefined, null, 'a', { host: {} }])('both refuse the options %j alike', async (options) => {
  const refusal = await whole.startClusterNode(options as never).catch((error: unknown) => error);
  await expect(onDemand.startClusterNode(options as never)).rejects.toEqual(refusal);
});
