import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
  await node.server.inject({
    method: 'POST',
    url: '/api/v1/memory',
    payload: { content: 'one', memory_space: 'letters' },
  });
});
afterAll(() => node.close());

const get = async (url: string) => {
  const { statusCode, body } = await node.server.inject(url);
  return { status: statusCode, body: JSON.parse(body) as unknown };
};

test('the root path lists the entry points as text or as JSON', async () => {
  const text = await node.server.inject('/');
  expect([text.statusCode, text.headers['content-type'], text.body]).toEqual([
    200,
    'text/plain; charset=utf-8',
    expect.stringMatching(/^Engram 0\.0\.0-test, node node-1\n\n {2}docs +\/docs\n/),
  ]);
  const { links } = (await node.server.inject({ url: '/', headers: { accept: 'application/json' } })).json<{
    links: Record<string, string>;
  }>();
  for (const path of Object.values(links))
    expect([path, (await node.server.inject(path)).statusCode < 400]).toEqual([path, true]);
});

test('the node reports that it is alive, ready and healthy', async () => {
  expect(await get('/livez')).toEqual({ status: 200, body: { alive: true } });
  expect(await get('/readyz')).toEqual({ status: 200, body: { ready: true, reasons: [] } });
  for (const url of ['/health', '/api/v1/system/health']) {
    expect(await get(url)).toEqual({
      status: 200,
      body: {
        status: 'healthy',
        node: 'node-1',
        version: '0.0.0-test',
        uptime_ms: expect.any(Number) as number,
        reasons: [],
        service: expect.objectContaining({ writes: 'served', gets: 'served', recalls: 'served', limits: [] }),
        warnings: [],
      },
    });
  }
});

test('a failed node is neither alive, ready nor healthy, and reports the reason', async () => {
  const health = vi.spyOn(node.engine, 'health').mockReturnValue({ status: 'failed', reasons: ['the disk is gone'] });
  try {
    expect(await get('/livez')).toMatchObject({ status: 503, body: { error: { code: 'not_ready' } } });
    expect(await get('/readyz')).toEqual({ status: 503, body: { ready: false, reasons: ['the disk is gone'] } });
    expect(await get('/health')).toMatchObject({
      status: 503,
      body: { status: 'failed', reasons: ['the disk is gone'] },
    });
  } finally {
    health.mockRestore();
  }
});

test('the status shows what engram status shows', async () => {
  const { body } = await get('/api/v1/system/status');
  expect(body).toMatchObject({
    node: 'node-1',
    version: '0.0.0-test',
    status: 'healthy',
    memories: 1,
    log: { state: 'accepting', first_lsn: 1 },
    peers: { alive: 0, suspect: 0, dead: 0, left: 0 },
  });
  expect((body as { data_bytes: number }).data_bytes).toBeGreaterThan(0);
});

test('metrics have the Prometheus text format', async () => {
  const { statusCode, headers, body } = await node.server.inject('/metrics');
  expect(statusCode).toBe(200);
  expect(headers['content-type']).toBe('text/plain; version=0.0.4; charset=utf-8');
  expect(body).toMatch(/^engram_up 1$/m);
  expect(body).toMatch(/^engram_memories 1$/m);
  expect(body).toMatch(/^engram_wal_fsync_seconds_count [1-9]/m);
});

test('a shutdown is answered before it begins, and a page of another site cannot request it', async () => {
  const foreign = await node.server.inject({
    method: 'POST',
    url: '/api/v1/shutdown',
    headers: { origin: 'https://elsewhere.example' },
  });
  expect([foreign.statusCode, node.shutdownsRequested()]).toEqual([400, 0]);
  const asked = await node.server.inject({ method: 'POST', url: '/api/v1/shutdown' });
  expect([asked.statusCode, asked.json()]).toEqual([202, { status: 'shutting_down', node: 'node-1' }]);
  expect(node.shutdownsRequested()).toBe(1);
});

test.each([
  ['same-origin', 200],
  ['same-site', 400],
  [undefined, 400],
])('behind a proxy that changes Host, a change that the browser calls %s gets %i', async (site, status) => {
  const headers = { origin: 'https://proxy.example:8443', ...(site && { 'sec-fetch-site': site }) };
  const url = '/api/v1/spaces/letters/forget';
  expect((await node.server.inject({ method: 'POST', url, headers, payload: { tag: 't' } })).statusCode).toBe(status);
});

test('an unexpected failure is answered in the common error format, without its internal message', async () => {
  const spaces = vi.spyOn(node.engine, 'listSpaces').mockImplementation(() => {
    throw new TypeError('secret path');
  });
  try {
    const { status, body } = await get('/api/v1/spaces');
    expect(status).toBe(500);
    expect(body).toMatchObject({
      error: {
        code: 'internal',
        retryable: false,
        hint: expect.stringContaining('request id') as string,
        request_id: expect.any(String) as string,
      },
    });
    expect(JSON.stringify(body)).not.toContain('secret');
  } finally {
    spaces.mockRestore();
  }
});
