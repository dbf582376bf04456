/** The commands of the runbook that forms a cluster, as printed, but with other ports and their own directory. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commandsIn } from '../examples/readme.js';
import { freePorts } from '../harness/free-ports.js';
import { Terminal } from '../harness/terminal.js';
import { root } from '../releases/releases.js';

const lines = commandsIn(readFileSync(join(root, 'docs/operations/cluster.md'), 'utf8')).flat();

/** The ports that the page uses: HTTP, gRPC and SWIM of each of the three nodes. */
const printed = ['7432', '50051', '7946', '7433', '50052', '7947', '7434', '50053', '7948'];

let directory: string;
let environment: NodeJS.ProcessEnv;
let here: (line: string) => string;
const started: Terminal[] = [];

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
  await Promise.all(started.map(kill));
  rmSync(directory, { recursive: true, force: true });
});

/** The shell may start the node as its child, so the whole process group is ended. */
async function kill({ process: shell, ended }: Terminal): Promise<void> {
  if (shell.exitCode === null && shell.signalCode === null) process.kill(-shell.pid!, 'SIGKILL');
  await ended;
}

function type(line: string) {
  return spawnSync('sh', ['-c', here(line)], { cwd: root, env: environment, encoding: 'utf8', timeout: 60_000 });
}

/** Waits with requests, which cost far less CPU than a command that is repeated. */
async function whenFirstNodeIs(status: string): Promise<void> {
  const asked = async (): Promise<unknown> => (await fetch(`${environment['ENGRAM_URL']}/api/v1/system/status`)).json();
  await expect.poll(asked, { timeout: 120_000, interval: 250 }).toMatchObject({ status });
}

test('three nodes form one cluster and keep three replicas; without a majority, the last one reports that', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'the lines of the page are for a POSIX shell');
  const [starts, others] = [
    lines.filter((line) => line.includes(' start ')),
    lines.filter((line) => !line.includes(' start ')),
  ];
  expect([starts.length, others]).toEqual([3, ['engram cluster init', 'engram status']]);
  for (const line of starts) {
    started.push(new Terminal('sh', ['-c', here(line)], { cwd: root, env: environment, detached: true }));
    await started.at(-1)!.banner();
  }
  expect(type(others[0]!)).toMatchObject({ status: 0, stdout: expect.stringContaining('formed cluster engram') });
  await whenFirstNodeIs('healthy');
  await expect.poll(() => type('engram members').stdout.match(/│ alive /g)?.length).toBe(3);
  await expect
    .poll(() => type(others[1]!))
    .toMatchObject({ status: 0, stdout: expect.stringMatching(/ healthy .* quorum, 3 copies /) });
  await Promise.all(started.slice(1).map(kill));
  await whenFirstNodeIs('no_quorum');
  await expect
    .poll(() => type('engram status'))
    .toMatchObject({
      status: 4,
      stdout: expect.stringMatching(/ no_quorum .* no new writes [^]*majority of the voters/),
    });
});
