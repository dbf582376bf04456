import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startClusterNode, type ClusterNodeOptions } from '../index.js';

async function starter() {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'engram-words-'));
  onTestFinished(() => rm(dataDirectory, { recursive: true }));
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  return (options: Partial<ClusterNodeOptions> = {}) => startClusterNode({ id: 'a', dataDirectory, log, ...options });
}

test('a start that does not fit its directory names the option to change', async () => {
  const start = await starter();
  const first = await start();
  await first.ready();
  await first.close();
  await expect(start({ id: 'b' })).rejects.toMatchObject({
    code: 'invalid_config',
    message: expect.stringMatching(/^id is b, but/),
    hint: 'Set id to a, or choose another data directory for b.',
  });
  await expect(start({ cluster: 'other' })).rejects.toMatchObject({
    message: expect.stringMatching(/^cluster is other, but/),
    hint: 'Set cluster to engram, or choose another data directory. A node never changes its cluster.',
  });
  const node = await start({ policies: { partitions: 8 } });
  await expect(node.ready()).rejects.toThrow('formed with 64: set policies.partitions to that');
  await node.close();
});

test('a node that only joins says which options form a cluster', async () => {
  const node = await (await starter())({ join: ['127.0.0.1:1'] });
  await expect.poll(() => node.waitsFor).toMatch(/^a cluster to join; to form a new one, set `expect`/);
  await node.close();
});
