/** Three nodes behind the configurations in `deployments/proxy`, with only addresses, paths and intervals replaced. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { createCertificates } from '@engram/cli/certs';
import { expect, onTestFinished, test } from 'vitest';
import { bundleProgram } from './source-program.js';

const name = 'engram.example.com';
const nodes = ['n1', 'n2', 'n3'];
const missing = ['nginx', 'haproxy'].find((program) => spawnSync(program, ['-v']).status !== 0);

/** Below the range from which the system picks ports, so that none is taken while its node restarts. */
async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = 21_000 + (process.pid % 400) * 20; ports.length < count; port++) {
    const server = createServer().listen(port, '127.0.0.1');
    if (await once(server, 'listening').catch(() => false)) ports.push((server.address() as AddressInfo).port);
    await new Promise((closed) => server.close(closed));
  }
  return ports;
}

test.skipIf(missing !== undefined)(
  'nginx and HAProxy serve the page, refuse other origins, and fail no write in a rolling restart',
  { meta: { skipReason: `${missing} is not installed` } },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'engram-proxy-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const { main, remove } = await bundleProgram();
    onTestFinished(remove);
    const file = (base: string): string => join(directory, base);
    const certified = [...nodes, 'proxy'].map((node) => ({ node, names: [name] }));
    await createCertificates(directory, certified, { cluster: 'engram', days: 1, nowMs: Date.now() });
    writeFileSync(file('proxy.pem'), `${readFileSync(file('proxy.crt'))}\n${readFileSync(file('proxy.key'))}`);
    const [ca, ports] = [readFileSync(file('ca.crt')), await freePorts(11)];
    const proxies = { nginx: ports[9]!, haproxy: ports[10]! };

    const call = (port: number, path: string, body?: object | string, headers = {}) =>
      new Promise<{ status: number | string; body: string }>((resolve) => {
        const sent = { host: `${name}:${port}`, ...(body && { 'content-type': 'application/json' }), ...headers };
        const options = { host: '127.0.0.1', port, path, ca, servername: name, headers: sent };
        request({ ...options, method: body ? 'POST' : 'GET' }, (response) => {
          void text(response).then((answer) => resolve({ status: response.statusCode!, body: answer }));
        })
          .on('error', ({ message }) => resolve({ status: message, body: '' }))
          .end(typeof body === 'object' ? JSON.stringify(body) : body);
      });
    // Each node is a process, because a start would hold up the writes of nodes that shared its event loop.
    const start = (at: number) => {
      const env = {
        ENGRAM_NODE_ID: nodes[at]!,
        ENGRAM_NODE_DATA_DIR: file(nodes[at]!),
        ENGRAM_SERVER_TLS_CERT_FILE: file(`${nodes[at]}.crt`),
        ENGRAM_SERVER_TLS_KEY_FILE: file(`${nodes[at]}.key`),
        ENGRAM_SERVER_SHUTDOWN_DELAY_MS: '5s',
        ENGRAM_CLUSTER_ENABLED: 'true',
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '6',
      };
      const listening = ['http', 'grpc', 'swim'].flatMap((kind, row) => [`--${kind}-port`, `${ports[3 * row + at]}`]);
      const seeds = ports.slice(6, 9).flatMap((port) => ['--seed', `127.0.0.1:${port}`]);
      const child = spawn(process.execPath, [main, 'start', ...listening, ...seeds], {
        env: { ...env, HOME: directory },
        stdio: 'ignore',
      });
      const ended = once(child, 'close');
      const stop = (signal: NodeJS.Signals) => (child.kill(signal), ended);
      onTestFinished(async () => void (await stop('SIGKILL')));
      return { stop };
    };
    const allHealthy = async (): Promise<void> => {
      for (const port of ports.slice(0, 3))
        await expect
          .poll(async () => (await call(port, '/health')).body, { interval: 200, timeout: 120_000 })
          .toMatch(/^{"status":"healthy"/);
    };
    const servers = nodes.map((_, at) => start(at));
    await allHealthy();

    const local = (base: string, port: number): string =>
      readFileSync(new URL(`../../../deployments/proxy/${base}`, import.meta.url), 'utf8')
        .replaceAll(/10\.0\.0\.(\d):7432/g, (_, host) => `127.0.0.1:${ports[host - 5]}`)
        .replace(/:?443 ssl/, `127.0.0.1:${port} ssl`)
        .replaceAll('/etc/engram', directory);
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`);
    writeFileSync(
      file('nginx.conf'),
      `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${temporary.join(' ')}\n${local('nginx.conf', proxies.nginx)} }`,
    );
    writeFileSync(file('haproxy.cfg'), `global\n  maxconn 200\n${local('haproxy.cfg', proxies.haproxy)}`);
    let logged = '';
    for (const [program, ...argv] of [
      ['nginx', '-p', directory, '-e', 'stderr', '-c', file('nginx.conf')],
      ['haproxy', '-db', '-f', file('haproxy.cfg')],
    ]) {
      const child = spawn(program!, argv, { env: { PATH: process.env['PATH'], HOME: directory } });
      child.stderr.on('data', (line) => (logged += line));
      onTestFinished(() => void child.kill('SIGKILL'));
    }

    for (const port of Object.values(proxies)) {
      await expect.poll(async () => (await call(port, '/readyz')).status === 200 || logged).toBe(true);
      expect((await call(port, '/', undefined, { accept: 'text/html' })).body).toContain('<html');
      const lines = { 'content-type': 'application/x-ndjson' };
      expect((await call(port, '/api/v1/memory/batch', '{"content":"a line"}\n', lines)).body).toContain('"stored"');
      expect((await call(port, `/api/v1/recall?q=${'line+'.repeat(2_000)}`)).status).toBe(200);
      const forget = async (origin: string) =>
        (await call(port, '/api/v1/spaces/default/forget', { tag: 't', confirm: true }, { origin })).status;
      expect([await forget(`https://${name}:${port}`), await forget('https://elsewhere.example')]).toEqual([200, 400]);
    }

    let [isOver, sent] = [false, 0];
    const failed: unknown[] = [];
    const writing = Object.entries(proxies).map(async ([proxy, port]) => {
      for (; !isOver; await pause(40)) {
        const memory = { content: `note ${++sent}`, memory_space: `team-${sent % 4}` };
        const isBatch = sent % 5 === 0;
        const answer = await call(port, `/api/v1/memory${isBatch ? '/batch' : ''}`, isBatch ? [memory] : memory);
        if (![200, 201].includes(answer.status as number) || answer.body.includes('"error"'))
          failed.push({ proxy, ...answer });
      }
    });
    try {
      for (const at of nodes.keys()) {
        expect(await servers[at]!.stop('SIGTERM')).toEqual([0, null]);
        servers[at] = start(at);
        await allHealthy();
      }
    } finally {
      isOver = true;
      await Promise.all(writing);
    }
    expect(failed, logged).toEqual([]);
    const { spaces } = JSON.parse((await call(proxies.nginx, '/api/v1/spaces')).body);
    const teams = spaces.filter(({ space }) => space.startsWith('team-'));
    expect(teams.reduce((sum, { memories }) => sum + memories, 0)).toBe(sent);
    expect(sent).toBeGreaterThan(20);
  },
);
