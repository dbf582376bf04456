import { connect, type AddressInfo } from 'node:net';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';
import { ServerMetrics } from '../metrics/index.js';
import { KnownHosts } from './known-hosts.js';
import { documentedPaths } from '../../test/quick-tier.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
  await node.server.listen({ host: '127.0.0.1', port: 0 });
});
afterAll(() => node.close());

const foreign = { host: 'evil.example:7432', origin: 'http://evil.example:7432' };

test('every request with an unknown host name is refused', async () => {
  const documented = Object.entries(documentedPaths()).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => [method.toUpperCase(), path.replace(/\{\w+\}/g, 'x')] as const),
  );
  expect(documented.length).toBeGreaterThan(40);
  const others = [
    ['GET', '/docs'],
    ['GET', '/docs/static/index.html'],
    ['GET', '/nothing'],
    ['OPTIONS', '/api/v1/memory'],
    ['PATCH', '/api/v1/memory'],
    ['HEAD', '/health'],
  ] as const;
  for (const [method, url] of [...documented, ...others]) {
    const answer = await node.server.inject({ method: method as 'GET', url, headers: foreign });
    expect(answer.statusCode, `${method} ${url}`).toBe(421);
    if (method === 'HEAD') continue;
    const { error } = answer.json<{ error: { code: string; message: string; hint: string } }>();
    expect(error, `${method} ${url}`).toMatchObject({
      code: 'host_not_allowed',
      message: 'this node is not known as "evil.example:7432"',
      hint: expect.stringContaining('server.allowed_hosts') as string,
    });
  }
  expect(node.shutdownsRequested()).toBe(0);
  expect(await node.metrics.render()).toContain(`engram_http_refused_hosts_total ${documented.length + others.length}`);
});

test('a page of another site cannot find out with a script or an image whether a space exists', async () => {
  const ask = async (url: string, mode: string, site = 'cross-site') =>
    (await node.server.inject({ url, headers: { host: 'localhost', 'sec-fetch-site': site, 'sec-fetch-mode': mode } }))
      .statusCode;
  expect([
    await ask('/livez', 'no-cors'),
    await ask('/api/v1/spaces/nowhere', 'no-cors'),
    await ask('/nothing', 'cors'),
  ]).toEqual([400, 400, 400]);
  expect([
    await ask('/livez', 'navigate'),
    await ask('/livez', 'cors', 'same-origin'),
    await ask('/nothing', 'navigate'),
  ]).toEqual([200, 200, 404]);
});

test('an unknown host name in the request line is refused like one in the header', async () => {
  const { port } = node.server.server.address() as AddressInfo;
  const statusOf = (line: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect(port, '127.0.0.1', () =>
        socket.write(`${line}\r\nHost: localhost\r\nConnection: close\r\n\r\n`),
      );
      socket.once('data', (data) => resolve(data.toString().slice(9, 12)));
      socket.on('error', reject);
    });
  expect(await statusOf('GET http://evil.example/livez HTTP/1.1')).toBe('421');
  expect(await statusOf('GET http://localhost@evil.example/livez HTTP/1.1')).toBe('421');
  expect(await statusOf('GET http://evil.example/livez HTTP/1.0')).toBe('421');
  expect(await statusOf('GET http://localhost/livez HTTP/1.1')).toBe('200');
});

function hosts(...allowed: string[]): { knows: (host: string) => boolean; told: object[] } {
  const told: object[] = [];
  const log = pino({ base: null }, { write: (line: string) => void told.push(JSON.parse(line) as object) });
  const known = new KnownHosts({ allowed, isLocal: false, log, metrics: new ServerMetrics('0') });
  return {
    told,
    knows: (host) =>
      known.fault({ id: 'r-1', ip: '10.0.0.9', raw: { url: '/', httpVersionMinor: 1, headers: { host } } as never }) ===
      undefined,
  };
}

test.each([
  '127.0.0.1:7432',
  '192.168.0.7',
  '[::1]:7432',
  '[fd00::5]',
  'localhost:7432',
  'LocalHost',
  'app.localhost',
  'engram-1:7432',
  'nas.local',
  'db.prod.internal:80',
  'engram.default.svc',
  'engram.default.svc.cluster.local.',
])('the host name %s is accepted without configuration', (host) => {
  expect(hosts().knows(host)).toBe(true);
});

test.each([
  'evil.example',
  'evil.example.',
  'localhost.evil.example',
  '127.0.0.1.evil.example',
  'local.example',
  'svc.evil.example:7432',
  '127.0.0.1.nip.io',
  '[::1].evil.example',
  'evil.example:7432:7432',
])('the host name %s is refused', (host) => {
  expect(hosts().knows(host)).toBe(false);
});

test('the names of the certificate are names of the node, also after it was replaced', () => {
  let certified = ['n1.example'];
  const log = pino({ level: 'silent' });
  const known = new KnownHosts({
    allowed: [],
    certified: () => certified,
    isLocal: false,
    log,
    metrics: new ServerMetrics('0'),
  });
  const isKnown = (host: string): boolean =>
    known.fault({ id: 'r-1', ip: '10.0.0.9', raw: { url: '/', httpVersionMinor: 1, headers: { host } } as never }) ===
    undefined;
  expect(['N1.example:7432', 'n2.example'].map(isKnown)).toEqual([true, false]);
  certified = ['*.Example'];
  expect(['n1.example', 'n2.example', 'a.n2.example', 'evil.test'].map(isKnown)).toEqual([true, true, false, false]);
});

test('a node on loopback accepts no private names that another machine could answer for', () => {
  const known = new KnownHosts({
    allowed: ['my.name'],
    isLocal: true,
    log: pino({ level: 'silent' }),
    metrics: new ServerMetrics('0'),
  });
  const knows = (host: string): boolean =>
    known.fault({ id: 'r-1', ip: '127.0.0.1', raw: { url: '/', httpVersionMinor: 1, headers: { host } } as never }) ===
    undefined;
  expect(['localhost:7432', 'app.localhost', '127.0.0.1', '[::1]:7432', 'my.name'].map(knows)).toEqual([
    true,
    true,
    true,
    true,
    true,
  ]);
  expect(['engram-1', 'nas.local', 'db.prod.internal', 'engram.default.svc'].map(knows)).toEqual([
    false,
    false,
    false,
    false,
  ]);
});

test('a configured name is accepted in any notation, but not its subdomains', () => {
  const { knows } = hosts('Memory.example.com');
  expect(['memory.example.com', 'MEMORY.example.com.:443', 'x.memory.example.com', 'example.com'].map(knows)).toEqual([
    true,
    true,
    false,
    false,
  ]);
  expect(hosts('*').knows('evil.example')).toBe(true);
});

test('many refusals cause one log line with the client and the host name', () => {
  const { knows, told } = hosts();
  for (let i = 0; i < 100; i++) knows('evil.example');
  expect(told).toMatchObject([
    {
      host: '"evil.example"',
      from: '10.0.0.9',
      refused: 1,
      msg: expect.stringContaining('server.allowed_hosts') as string,
    },
  ]);
});
