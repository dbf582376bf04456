import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../test/fake-cli.js';

const at = '2026-01-01T00:00:00.000Z';
const node = { id: 'one', state: 'alive', self: true, epoch: 1, incarnation: 0, changed_at: at, version: '0.1.0' };
const space = { space: 'default', memories: 1, forgotten: 0, bytes: 44, policy: {}, primary: 'one', replicas: [] };
const memory = {
  id: '01MARV4T294PPZ8HY8VVEGTF2W',
  memory_space: 'default',
  content: 'tea',
  tags: [],
  confidence: 0.7,
  when: at,
  stored_at: at,
};
const cluster = { cluster: 'orders', cluster_id: '6ywmh9jt5c939q891g3y7tzr8y' };

/** The responses of a healthy node of af5a3e8, which an operator asks with today's command before an upgrade. */
const responses: Record<string, unknown> = {
  '/api/v1/system/status': {
    node: 'one',
    version: '0.1.0',
    status: 'healthy',
    reasons: [],
    uptime_ms: 28_720,
    memories: 1,
    spaces: 1,
    data_bytes: 1_380,
    data_directory: '/data',
    log: { state: 'accepting', durable_lsn: 17, segments: 1, bytes: 1_336 },
    peers: { alive: 0, suspect: 0, dead: 0, left: 0 },
  },
  '/api/v1/cluster/health': {
    ...cluster,
    mode: 'distributed',
    state: 'joined',
    status: 'healthy',
    total_nodes: 1,
    alive_nodes: 1,
    suspect_nodes: 0,
    dead_nodes: 0,
    nodes: [node],
  },
  '/api/v1/cluster/initialize': { ...cluster, created: false },
  '/api/v1/cluster/members': { mode: 'distributed', members: [node] },
  '/api/v1/cluster/discovery/health': { status: 'healthy', sources: [] },
  '/api/v1/spaces': { spaces: [space] },
  '/api/v1/spaces/default': space,
  '/api/v1/memory': [memory],
  '/metrics': '',
};

const server = createServer((request, response) => {
  const found = responses[request.url!.split('?')[0]!];
  response.writeHead(found === undefined ? 404 : 200, { 'content-type': 'application/json' });
  response.end(JSON.stringify(found ?? { error: { code: 'route_not_found', message: 'there is nothing here' } }));
});
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());

const engram = (...argv: string[]) =>
  run([...argv, '--url', `http://127.0.0.1:${(server.address() as AddressInfo).port}`]);

test('`status` shows a node of af5a3e8, without its durability', async () => {
  expect(await engram('status')).toMatchObject({ code: 0, out: expect.stringMatching(/healthy.*accepting │ - /) });
});

test('a node of af5a3e8 reports no quorum, which does not mean that it has none', async () => {
  for (const command of ['health', 'init'])
    expect(await engram('cluster', command)).toMatchObject({
      code: 0,
      out: expect.not.stringContaining('takes no writes'),
    });
});

test('`capacity` plans from a node of af5a3e8', async () => {
  const { code, out } = await engram('capacity', '--json');

  expect(code).toBe(0);
  expect(JSON.parse(out).needs).toMatchObject({ memories: 1, copies: 3 });
});

test('`export` writes a named space of af5a3e8, and refuses all spaces, which one node cannot list', async () => {
  expect(await engram('export', '--space', 'default')).toMatchObject({ code: 0, out: `${JSON.stringify(memory)}\n` });
  expect(await engram('export')).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringContaining('runs the release af5a3e8'),
  });
});
