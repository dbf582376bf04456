/**
 * Appends per second to three replicas, beside NATS JetStream: `npm run bench -- log [--rounds 3] [--seconds 2]`. One client
 * sends entries of 350 bytes over TCP to the primary or the leader. Only the replicas of `openLog` encrypt.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { complaintAboutBuild } from '../build-check.js';
import { median } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { NatsClient } from './nats-client.js';

interface Measured {
  readonly perSecond: number;
  readonly p99Ms: number;
}

const ids = ['a', 'b', 'c'];
const entry = 'x'.repeat(350);
const children: ChildProcess[] = [];

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    stale: { type: 'boolean', default: false },
    isolated: { type: 'boolean', default: false },
  },
});
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)];
const complaint = findComplaint();
if (complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else await (values.isolated ? compare() : runIsolated());

function findComplaint(): string | undefined {
  if (!(Number.isInteger(rounds) && rounds > 0 && seconds > 0 && seconds <= 60))
    return '--rounds wants a whole number from 1 on, and --seconds a positive number up to 60';
  if (!values.isolated) return values.stale ? undefined : complaintAboutBuild(['packages/replication']);
  const version = String(spawnSync('nats-server', ['--version']).stdout).trim();
  if (!/v(2\.\d\d|[3-9])/.test(version))
    return 'nats-server 2.10 or newer is not installed; older ones cannot sync each write';
  console.log(`${version}, Node.js ${process.version}`);
  return undefined;
}

async function compare(): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'engram-bench-log-'));
  try {
    const systems = Object.entries({
      openLog: await startLog(root),
      'JetStream, sync always': await startJetStream(root, 'always'),
      'JetStream, sync every 2 minutes': await startJetStream(root, '2m'),
    });
    for (const inFlight of [64, 1]) {
      const runs = systems.map((): Measured[] => []);
      // The first round warms up.
      for (let round = 0; round <= rounds; round++)
        for (const [at, [, port]] of systems.entries())
          runs[at]!.push(await withClient(port, (client) => measure(client, inFlight)));
      const middle = (at: number, figure: keyof Measured): number =>
        median(runs[at]!.slice(1).map((run) => run[figure]));
      for (const [at, [name]] of systems.entries()) {
        const [rate, p99] = [middle(at, 'perSecond'), middle(at, 'p99Ms')];
        const ratio = at === 0 ? '' : `; openLog has ${(middle(0, 'perSecond') / rate).toFixed(2)} × its rate`;
        console.log(`${inFlight} in flight, ${name}: ${rate.toFixed(0)}/s, p99 ${p99.toFixed(1)} ms${ratio}`);
      }
    }
  } finally {
    await Promise.all(children.map(async (child) => child.kill('SIGKILL') && once(child, 'exit')));
    rmSync(root, { recursive: true, force: true });
  }
}

/** Resolves to the port of the primary. */
async function startLog(root: string): Promise<number> {
  const ports = await freePorts(6);
  const replicas = Object.fromEntries(ids.map((id, at) => [id, `127.0.0.1:${ports[3 + at]}`]));
  const key = randomBytes(32).toString('base64');
  for (const [at, id] of ids.entries()) {
    const options = { port: ports[at], directory: join(root, id), id, replicas, key };
    start(process.execPath, join(import.meta.dirname, 'replica.mjs'), JSON.stringify(options));
  }
  await onceUp(ports[0]!, (client) => client.request('entries', entry));
  return ports[0]!;
}

/** Resolves to the port of the stream's leader. */
async function startJetStream(root: string, sync: string): Promise<number> {
  const ports = await freePorts(6);
  const routes = ports.slice(3).map((port) => `nats://127.0.0.1:${port}`);
  for (const [at, id] of ids.entries()) {
    const path = join(root, `nats-${sync}-${id}`);
    const config = {
      server_name: id,
      listen: `127.0.0.1:${ports[at]}`,
      jetstream: { store_dir: path, sync_interval: sync },
      cluster: { name: 'bench', listen: `127.0.0.1:${ports[3 + at]}`, routes },
    };
    writeFileSync(`${path}.conf`, JSON.stringify(config, undefined, 2));
    start('nats-server', '--config', `${path}.conf`, '--log', `${path}.log`);
  }
  const stream = JSON.stringify({ name: 'entries', num_replicas: 3, storage: 'file' });
  await onceUp(ports[0]!, (client) => client.request('$JS.API.STREAM.CREATE.entries', stream));
  return onceUp(ports[0]!, async (client) => {
    const { cluster } = await client.request('$JS.API.STREAM.INFO.entries', '');
    if (!cluster?.leader || cluster.replicas?.filter(({ current }) => current).length !== 2)
      throw new Error('the stream has no leader with two followers');
    return ports[ids.indexOf(cluster.leader)]!;
  });
}

function start(command: string, ...args: string[]): void {
  const child = spawn(command, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  endWithThisProcess(child);
  children.push(child);
}

async function withClient<Result>(port: number, use: (client: NatsClient) => Promise<Result>): Promise<Result> {
  const client = await NatsClient.connect(port);
  return use(client).finally(() => client.close());
}

async function onceUp<Result>(port: number, use: (client: NatsClient) => Promise<Result>): Promise<Result> {
  for (const deadline = performance.now() + 30_000; ; await sleep(500)) {
    try {
      return await withClient(port, use);
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
  }
}

async function measure(client: NatsClient, inFlight: number): Promise<Measured> {
  const times: number[] = [];
  const began = performance.now();
  const write = async (): Promise<void> => {
    for (let sent = began; sent < began + 1_000 * seconds; sent = performance.now()) {
      await client.request('entries', entry);
      times.push(performance.now() - sent);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, write));
  const perSecond = (1_000 * times.length) / (performance.now() - began);
  return { perSecond, p99Ms: times.sort((a, b) => a - b)[Math.ceil(0.99 * times.length) - 1]! };
}
