/** A node that ran alone is started with the settings of a cluster. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalAccess } from '@engram/api/access/local-access';
import { resolveConfig } from '@engram/cli/config';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../src/server.js';

const inCluster = { ENGRAM_CLUSTER_ENABLED: 'true', ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0' };
const partitions = (count: number) => ({ ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: String(count) });

type Post = (path: string, body: object, space?: string) => Promise<void>;

/** Each call of the result runs a node on the same directory, and returns the warnings of its log. */
function newNode() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-growing-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const post: Post = async (path, body, space = 'default') => {
    const { url, key } = JSON.parse(readFileSync(join(directory, 'local-access.json'), 'utf8')) as LocalAccess;
    const headers = { authorization: `Bearer ${key}`, 'content-type': 'application/json', 'x-memory-space': space };
    const response = await fetch(`${url}/api/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
    expect(response.ok, await response.text()).toBe(true);
  };
  return async (env: Record<string, string>, use?: (post: Post) => Promise<void>): Promise<string> => {
    let logged = '';
    const loaded = resolveConfig({
      env: { ENGRAM_NODE_DATA_DIR: directory, ENGRAM_SERVER_AUTH_MODE: 'keys', ...env },
      flags: { httpPort: '0', grpcPort: '0' },
    });
    const server = await startServer(loaded, pino({ level: 'warn' }, { write: (line) => void (logged += line) }));
    try {
      await use?.(post);
    } finally {
      await server.close('a restart');
    }
    return logged;
  };
}

async function fill(post: Post): Promise<void> {
  for (let at = 0; at < 6; at++) await post('memory', { content: 'tea' }, `space-${at}`);
}

/** A purge drops the log. */
async function fillAndPurge(post: Post): Promise<void> {
  await fill(post);
  await post('cluster/purge', {});
}

const refusal = { code: 'invalid_config', message: expect.stringContaining('cluster.placement.partitions') };

test.for([
  ['in the log', fill],
  ['only in the store', fillAndPurge],
] as const)('memories that are %s need their number of partitions for a cluster @slow', async ([, write]) => {
  const run = newNode();
  await run(partitions(8), write);
  for (const count of [2, 64]) await expect(run({ ...inCluster, ...partitions(count) })).rejects.toMatchObject(refusal);
  await run({ ...inCluster, ...partitions(8) }, (post) => post('cluster/initialize', {}));
});

test('a node whose number of partitions has changed goes on alone, and forms no cluster @slow', async () => {
  const run = newNode();
  await run(partitions(2), fillAndPurge);
  await run(partitions(64), fill);
  await expect(run({ ...inCluster, ...partitions(64) })).rejects.toMatchObject(refusal);
});

test('the number of partitions is not reported as without effect on a single node', () => {
  expect(resolveConfig({ env: partitions(8), flags: {} }).warnings).toEqual([]);
});

test('a node says at its start that its own client keys do not work in a cluster @slow', async () => {
  const run = newNode();
  await run({}, (post) => post('keys', { name: 'shop', roles: ['monitor'] }));
  expect(await run({})).not.toContain('keys.json');
  expect(await run(inCluster)).toMatch(/keys\.json.*shop.*engram keys create/);
});
