/**
 * Lets clients store, forget and get the same ids through real servers, each on a host of its own, while servers are killed,
 * paused and cut off. Then the history of each id is checked for linearizability.
 *
 *   npm run durability:linearizable -- [--minutes 2] [--nodes 3] [--rate 60] [--seed 1]
 *
 * It needs root, because it makes network namespaces. Nothing outside them is touched.
 */
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Random } from '@engram/kernel';
import { missingHosts, SeparateHosts } from '../harness/separate-hosts.js';
import { startOnHosts } from '../harness/servers-on-hosts.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '2' },
    nodes: { type: 'string', default: '3' },
    rate: { type: 'string', default: '60' },
    seed: { type: 'string', default: '1' },
  },
});
const [forMs, nodes] = [Math.round(Number(values.minutes) * 60_000), Number(values.nodes)];
if (!(forMs >= 15_000) || ![3, 4, 5].includes(nodes))
  throw new Error('give --minutes from 0.25 on, and 3 to 5 --nodes');
if (missingHosts !== undefined) throw new Error(missingHosts);

const servers = Array.from({ length: nodes }, (_, index) => index + 1);
/** The host of the clients, which reaches all servers at any time. */
const clientHost = nodes + 1;
const netsim = resolve(import.meta.dirname, '../../../apps/netsim/bin/netsim.js');
const random = Random.fromSeed(values.seed);
const directory = mkdtempSync(join(tmpdir(), 'engram-linearizable-'));
const hosts = new SeparateHosts(clientHost);
const outputs: (() => string)[] = [];
const urlOf = (server: number): string => `http://${hosts.address(server)}:7432`;

function start(server: number): void {
  const environment = {
    ENGRAM_SERVER_HTTP_BIND: `${hosts.address(server)}:7432`,
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${nodes}`,
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: servers.map((each) => `${hosts.address(each)}:7946`).join(),
  };
  outputs.push(startOnHosts(hosts, [server], directory, () => environment));
}

function signal(server: number, name: NodeJS.Signals): void {
  for (const pid of hosts.processes(server)) process.kill(pid, name);
}

async function kill(server: number): Promise<void> {
  signal(server, 'SIGKILL');
  while (hosts.processes(server).length > 0) await pause(20);
}

async function whenReady(): Promise<void> {
  const [command, ...rest] = [...hosts.on(clientHost), 'curl', '-sf', '-m', '5'];
  for (const untilMs = performance.now() + 120_000; ; await pause(500)) {
    try {
      for (const server of servers) execFileSync(command, [...rest, `${urlOf(server)}/readyz`]);
      return;
    } catch (error) {
      if (performance.now() > untilMs) throw new Error('the servers do not become ready', { cause: error });
    }
  }
}

const othersOf = (server: number): number[] => servers.filter((each) => each !== server);
/** Most faults outlast a failover. */
const aWhile = (): Promise<void> => pause(500 + random.below(6_000));

/** Each fault is over when it resolves, but for the cuts. */
const faults: Readonly<Record<string, (server: number) => Promise<void>>> = {
  async kill(server) {
    await kill(server);
    await aWhile();
    start(server);
  },
  async pause(server) {
    signal(server, 'SIGSTOP');
    await aWhile();
    signal(server, 'SIGCONT');
  },
  async cut(server) {
    hosts.partition([server], othersOf(server));
    await aWhile();
  },
  async 'one-way cut'(server) {
    hosts.cut(othersOf(server), [server]);
    await aWhile();
  },
  // It wakes up among clients, and no other node can tell it that it was replaced.
  async 'pause behind a cut'(server) {
    hosts.partition([server], othersOf(server));
    await faults['pause']!(server);
    await pause(2_000);
  },
  // It starts with writes that no other node has.
  async 'restart behind a cut'(server) {
    hosts.partition([server], othersOf(server));
    await pause(1_500);
    await kill(server);
    start(server);
    await pause(6_000);
  },
};

/** Resolves to whether the history has passed. */
async function drill(): Promise<boolean> {
  for (const server of servers) start(server);
  await whenReady();
  const [command, ...rest] = [
    ...hosts.on(clientHost),
    ...[process.execPath, netsim, 'record', ...servers.map(urlOf), '--linearizable', '--for', `${forMs}ms`],
    ...['--rate', values.rate, '--clients', '48', '--seed', values.seed, '--out', join(directory, 'history.jsonl')],
  ];
  let hasPassed: boolean | undefined;
  let hasBegun = false;
  const recording = new Promise<string>((done) => {
    const recorder = execFile(command, rest, { timeout: forMs + 120_000 }, (error, stdout, stderr) => {
      hasPassed = error === null;
      done(`${stdout}${stderr}`);
    });
    recorder.stdout?.once('data', () => (hasBegun = true));
  });
  // The recorder refuses to begin while a server is away.
  while (!hasBegun && hasPassed === undefined) await pause(100);
  const caused = new Map<string, number>();
  const untilMs = performance.now() + forMs - 5_000;
  for (await pause(5_000); performance.now() < untilMs && hasPassed === undefined; await pause(random.below(3_000))) {
    const name = random.pick(Object.keys(faults));
    await faults[name]!(random.pick(servers));
    hosts.connect();
    caused.set(name, (caused.get(name) ?? 0) + 1);
    await whenReady();
  }
  console.log(`faults: ${[...caused].map(([name, count]) => `${count} × ${name}`).join(', ')}\n${await recording}`);
  return hasPassed === true;
}

let hasPassed = false;
process.once('exit', () => {
  hosts.remove();
  if (hasPassed) return rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  writeFileSync(join(directory, 'servers.log'), outputs.map((output) => output()).join(''));
  console.log(`data, logs and history kept in ${directory}`);
});
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => process.exit(1));
hasPassed = await drill();
process.exit(hasPassed ? 0 : 1);
