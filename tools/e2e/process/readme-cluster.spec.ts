/** The commands of "Three nodes" in the server's README, as printed, but with other ports and their own directory. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';

const root = resolve(import.meta.dirname, '../../..');
const readme = readFileSync(join(root, 'apps/server/README.md'), 'utf8');
const [, section = ''] = /^## Three nodes$([^]*?)^## /m.exec(readme) ?? [];
const lines = (/```sh\n([^]*?)```/.exec(section)?.[1] ?? '').trim().split('\n');

/** The ports that the README uses: HTTP, gRPC and SWIM of each of the three nodes. */
const printed = ['7432', '50051', '7946', '7433', '50052', '7947', '7434', '50053', '7948'];

let directory: string;
let environment: NodeJS.ProcessEnv;
let here: (line: string) => string;
const started: ChildProcess[] = [];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-readme-'));
  const ports = await freePorts(printed.length);
  const portOf = new Map(printed.map((port, at) => [port, `${ports[at]}`]));
  here = (line) => line.replace(/\b\d{4,5}\b/g, (port) => portOf.get(port) ?? port).replaceAll('./data', directory);
  // These values apply where the first node sets none. The flags of the other nodes override them.
  environment = {
    ...process.env,
    PATH: `${join(root, 'node_modules/.bin')}${delimiter}${process.env['PATH']}`,
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '1024',
    ENGRAM_URL: `http://127.0.0.1:${ports[0]}`,
    ENGRAM_SERVER_HTTP_BIND: `127.0.0.1:${ports[0]}`,
    ENGRAM_SERVER_GRPC_BIND: `127.0.0.1:${ports[1]}`,
    ENGRAM_CLUSTER_SWIM_BIND: `127.0.0.1:${ports[2]}`,
  };
});

afterAll(async () => {
  // The shell may start the node as its child, so the whole process group is ended.
  await Promise.all(
    started.map(
      (child) =>
        new Promise((settle) => {
          if (child.exitCode !== null || child.signalCode !== null) return settle(undefined);
          child.once('close', settle);
          process.kill(-child.pid!, 'SIGKILL');
        }),
    ),
  );
  rmSync(directory, { recursive: true, force: true });
});

/** Resolves when the node has printed its banner. */
function startNode(line: string): Promise<void> {
  const child = spawn('sh', ['-c', line], {
    cwd: root,
    env: environment,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  started.push(child);
  let output = '';
  return new Promise((settle, fail) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text: Buffer) => (output += text.toString()).includes('  status  ') && settle());
    child.once('close', (code) => fail(new Error(`${line} ended with ${code}:\n${output}`)));
  });
}

/** Waits with requests, which cost far less CPU than a command that is repeated. */
async function whenFirstNodeIs(status: string): Promise<void> {
  const asked = async (): Promise<unknown> => (await fetch(`${environment['ENGRAM_URL']}/api/v1/system/status`)).json();
  await expect.poll(asked, { timeout: 120_000, interval: 250 }).toMatchObject({ status });
}

test('three nodes form one cluster and keep three replicas; without a majority, the last one reports that', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'the lines of the README are for a POSIX shell');
  const [starts, others] = [
    lines.filter((line) => line.includes(' start ')),
    lines.filter((line) => !line.includes(' start ')),
  ];
  expect([starts.length, others]).toEqual([3, ['engram cluster init', 'engram members']]);
  for (const line of starts) await startNode(here(line));
  const [init, members] = others.map(
    (line) => () =>
      spawnSync('sh', ['-c', here(line)], { cwd: root, env: environment, encoding: 'utf8', timeout: 60_000 }),
  );
  expect(init!()).toMatchObject({ status: 0, stdout: expect.stringContaining('formed cluster engram') as string });
  await whenFirstNodeIs('healthy');
  await expect.poll(() => members!().stdout.match(/│ alive /g)?.length, { timeout: 60_000 }).toBe(3);
  const status = (): { code: number | null; stdout: string } => {
    const { status: code, stdout } = spawnSync('sh', ['-c', here('engram status')], {
      cwd: root,
      env: environment,
      encoding: 'utf8',
      timeout: 60_000,
    });
    return { code, stdout };
  };
  await expect
    .poll(status, { timeout: 60_000 })
    .toEqual({ code: 0, stdout: expect.stringMatching(/ healthy .* quorum, 3 copies /) as string });
  for (const { pid } of started.slice(1)) process.kill(-pid!, 'SIGKILL');
  await whenFirstNodeIs('no_quorum');
  await expect.poll(status, { timeout: 60_000 }).toEqual({
    code: 4,
    stdout: expect.stringMatching(/ no_quorum .* no new writes [^]*majority of the voters/) as string,
  });
});
