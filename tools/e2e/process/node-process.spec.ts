/** What an operator encounters: the real binary, real signals, a real full disk, real damage. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { request } from 'undici';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { missingStrace, traceFailingSync } from '../harness/failing-sync.js';
import { startServerProcess, type ServerOptions, type ServerProcess } from '../harness/server-process.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';

const engram = resolve(import.meta.dirname, '../../../apps/server/bin/engram.js');

let directory: string;
let servers: ServerProcess[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-process-'));
  servers = [];
});

afterEach(async () => {
  await Promise.all(servers.map((server) => server.kill('SIGKILL')));
  rmSync(directory, { recursive: true, force: true });
});

async function start(dataDirectory: string, options: Partial<ServerOptions> = {}): Promise<ServerProcess> {
  const server = await startServerProcess({ dataDirectory, ...options });
  servers.push(server);
  return server;
}

interface Answer {
  readonly status: number;
  readonly body: {
    readonly id?: string;
    readonly error?: { readonly code: string; readonly hint: string; readonly retryable: boolean };
    readonly status?: string;
  };
}

async function store(server: ServerProcess, content: string): Promise<Answer> {
  const { statusCode, body } = await request(`${server.url}/api/v1/memory`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ content }),
  });
  return { status: statusCode, body: (await body.json()) as Answer['body'] };
}

async function get(server: ServerProcess, path: string): Promise<Answer> {
  const { statusCode, body } = await request(`${server.url}${path}`);
  return { status: statusCode, body: (await body.json()) as Answer['body'] };
}

test('the build under test exists', () => {
  expect(
    existsSync(resolve(import.meta.dirname, '../../../apps/server/dist/main.js')),
    'run `npm run build` first',
  ).toBe(true);
});

describe('starting', () => {
  test('a second process on the same data directory is refused and told which process uses it', async () => {
    const first = await start(join(directory, 'data'));
    const second = spawnSync(
      process.execPath,
      [engram, 'start', '--data-dir', join(directory, 'data'), '--http-port', '0', '--grpc-port', '0'],
      { encoding: 'utf8', timeout: 60_000 },
    );
    expect(second.status).toBe(1);
    expect(second.stderr).toContain('in use by another engram process');
    expect(second.stderr).toContain(`pid ${first.pid}`);
    expect(second.stderr).toContain('--data-dir');
    expect(second.stderr).not.toMatch(/^\s+at /m);
    expect((await store(first, 'undisturbed')).status).toBe(201);
  });

  test('a port that is in use is named, together with the setting to change', async () => {
    const first = await start(join(directory, 'one'));
    const port = new URL(first.url).port;
    const second = spawnSync(
      process.execPath,
      [engram, 'start', '--data-dir', join(directory, 'two'), '--http-port', port, '--grpc-port', '0'],
      { encoding: 'utf8', timeout: 60_000 },
    );
    expect(second.status).toBe(1);
    expect(second.stderr).toContain(`127.0.0.1:${port}`);
    expect(second.stderr).toContain('server.http_bind');
  });
});

describe('stopping', () => {
  test('SIGTERM under load ends the process with 0 within ten seconds, and keeps every acknowledged memory', async () => {
    const data = join(directory, 'data');
    const server = await start(data);
    const acknowledged: string[] = [];
    let stopped = false;
    const clients = Array.from({ length: 8 }, async (_, client) => {
      for (let n = 0; !stopped; n += 1) {
        const answer = await store(server, `client ${client} memory ${n}`).catch(() => undefined);
        if (answer?.status === 201) acknowledged.push(answer.body.id!);
        else stopped = true;
      }
    });
    await expect.poll(() => acknowledged.length, { interval: 10 }).toBeGreaterThanOrEqual(200);
    const began = performance.now();
    const code = await server.kill('SIGTERM');
    const tookMs = performance.now() - began;
    stopped = true;
    await Promise.all(clients);
    expect(code).toBe(0);
    expect(tookMs).toBeLessThan(10_000);
    const again = await start(data);
    for (const id of acknowledged) expect((await get(again, `/api/v1/memory/${id}`)).status).toBe(200);
  });
});

describe.runIf(missingSmallDisk === undefined)('a full disk', { meta: { skipReason: missingSmallDisk } }, () => {
  let disk: SmallDisk;

  beforeEach(() => {
    disk = new SmallDisk(24);
  });

  afterEach(async () => {
    await Promise.all(servers.map((server) => server.kill('SIGKILL')));
    disk.remove();
  });

  test('answers 507 to writes, serves reads, resumes when space returns, and loses nothing', async () => {
    const data = join(disk.directory, 'data');
    const server = await start(data);
    const acknowledged = new Map<string, string>();
    const storeCounted = async (content: string): Promise<Answer> => {
      const answer = await store(server, content);
      if (answer.status === 201) acknowledged.set(answer.body.id!, content);
      return answer;
    };
    for (let n = 0; n < 20; n += 1) await storeCounted(`before ${n}`);

    disk.fill();
    let refused: Answer | undefined;
    for (let n = 0; n < 500 && !refused; n += 1) {
      const answer = await storeCounted(`while filling ${n} ${'x'.repeat(20_000)}`);
      if (answer.status !== 201) refused = answer;
    }
    expect(refused).toMatchObject({ status: 507, body: { error: { code: 'disk_full', retryable: true } } });
    expect((await get(server, '/api/v1/recall?q=before')).status).toBe(200);
    expect((await get(server, '/health')).body.status).toBe('degraded');

    disk.empty();
    let resumed = false;
    for (let n = 0; n < 100 && !resumed; n += 1) {
      resumed = (await storeCounted('after')).status === 201;
      if (!resumed) await new Promise((settle) => setTimeout(settle, 100));
    }
    expect(resumed).toBe(true);

    await server.kill('SIGKILL');
    const again = await start(data);
    for (const [id, content] of acknowledged)
      expect((await get(again, `/api/v1/memory/${id}`)).body).toMatchObject({ content });
  });
});

const missingTracer = await missingStrace();

describe.runIf(missingTracer === undefined)('an fdatasync that fails', { meta: { skipReason: missingTracer } }, () => {
  test('stops acknowledgements until a restart, which finds every acknowledged memory', async () => {
    const data = join(directory, 'data');
    const server = await start(data);
    const acknowledged: string[] = [];
    for (let n = 0; n < 10; n += 1) acknowledged.push((await store(server, `before ${n}`)).body.id!);
    const tracer = traceFailingSync(server.pid);
    await tracer.attached;
    const failed = await store(server, 'at the moment of failure');
    tracer.detach();
    expect(failed.status).toBeGreaterThanOrEqual(500);
    expect(failed.body.error).toMatchObject({ code: 'log_failed' });
    // The disk works again, but the writes that it dropped are unknown. So nothing is acknowledged yet.
    expect((await store(server, 'after the failure')).body.error).toMatchObject({ code: 'log_failed' });
    expect((await get(server, `/api/v1/memory/${acknowledged[0]}`)).status).toBe(200);
    for (const probe of ['/readyz', '/livez']) expect((await get(server, probe)).status).toBe(503);
    await server.kill('SIGKILL');
    const again = await start(data);
    for (const id of acknowledged) expect((await get(again, `/api/v1/memory/${id}`)).status).toBe(200);
    expect((await store(again, 'after the restart')).status).toBe(201);
  });
});

describe('a damaged log', () => {
  test('stops the start and names file and offset; the suggested salvage saves the rest', async () => {
    const data = join(directory, 'data');
    const server = await start(data);
    for (let n = 0; n < 50; n += 1) await store(server, `memory ${n}`);
    await server.kill('SIGKILL');
    const segment = readdirSync(join(data, 'wal'))
      .filter((name) => name.endsWith('.wal'))
      .sort()[0]!;
    const file = join(data, 'wal', segment);
    const bytes = readFileSync(file);
    const offset = Math.floor(bytes.indexOf('memory 25'));
    bytes[offset] = bytes[offset]! ^ 1;
    writeFileSync(file, bytes);

    const refused = spawnSync(
      process.execPath,
      [engram, 'start', '--data-dir', data, '--http-port', '0', '--grpc-port', '0'],
      { encoding: 'utf8', timeout: 60_000 },
    );
    expect(refused.status).toBe(1);
    expect(refused.stderr).toContain(segment);
    expect(refused.stderr).toMatch(/at byte \d+/);
    expect(refused.stderr).toContain('engram wal-salvage');
    expect(readFileSync(file).equals(bytes)).toBe(true);

    const dry = spawnSync(process.execPath, [engram, 'wal-salvage', '--data-dir', data, '--dry-run'], {
      encoding: 'utf8',
    });
    expect(dry.stdout + dry.stderr).toContain(segment);
    expect(readFileSync(file).equals(bytes)).toBe(true);
    const salvage = spawnSync(process.execPath, [engram, 'wal-salvage', '--data-dir', data], { encoding: 'utf8' });
    expect({ status: salvage.status, output: salvage.stderr }).toMatchObject({ status: 0 });
    expect(
      readdirSync(join(data, 'wal')).some(
        (name) => name.startsWith('damaged') && statSync(join(data, 'wal', name)).isDirectory(),
      ),
    ).toBe(true);

    const again = await start(data);
    const { body } = await request(`${again.url}/api/v1/memory?limit=1000`);
    const held = ((await body.json()) as { content: string }[]).map(({ content }) => content);
    const all = Array.from({ length: 50 }, (_, n) => `memory ${n}`);
    // The store may have applied the damaged entry before the damage. Nothing else may be missing.
    expect(all.filter((content) => !held.includes(content) && content !== 'memory 25')).toEqual([]);
    expect((await store(again, 'life goes on')).status).toBe(201);
  });
});
