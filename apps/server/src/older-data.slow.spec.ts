import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { startServer } from './server.js';

test.each([
  ['single', {}],
  [
    'cluster',
    {
      ENGRAM_CLUSTER_ENABLED: 'true',
      ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
      ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
    },
  ],
])('the data of the first version opens: %s', async (mode, env) => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-older-'));
  execFileSync('tar', [
    '-xzf',
    fileURLToPath(new URL(`../test/data-0.1/${mode}.tar.gz`, import.meta.url)),
    '-C',
    directory,
  ]);
  const loaded = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: directory, ...env },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(loaded, pino({ level: 'silent' }));
  const ask = async (path: string, init: RequestInit = {}): Promise<{ status: number; body: unknown }> => {
    const answer = await fetch(`http://${server.httpAddress}${path}`, init);
    return { status: answer.status, body: await answer.json() };
  };
  try {
    await expect.poll(() => ask('/readyz'), { timeout: 120_000 }).toMatchObject({ status: 200 });
    expect(await ask('/api/v1/memory?space=travel&include=embedding')).toMatchObject({
      body: [
        { id: 'ferry', tags: ['boat'], confidence: 0.9, metadata: { pier: 4 }, embedding: [0.5, -0.25] },
        { id: 'marta', content: 'Marta is allergic to peanuts' },
      ],
    });
    expect(await ask('/api/v1/recall?q=ferry&spaces=travel&limit=1')).toMatchObject({
      body: { memories: [{ id: 'ferry' }] },
    });
    expect(await ask('/api/v1/spaces/planned')).toMatchObject({ body: { policy: { ack: 'local' } } });
    const store = (id: string) =>
      ask('/api/v1/memory', {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ id, content: 'Again', memory_space: 'travel' }),
      });
    expect(await store('old')).toMatchObject({ body: { error: { code: 'id_forgotten' } } });
    expect(await store('new')).toMatchObject({ status: 201 });
  } finally {
    await server.close('the test is done');
    rmSync(directory, { recursive: true, force: true });
  }
});
