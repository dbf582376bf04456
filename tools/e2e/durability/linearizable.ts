/**
 * Lets clients store, forget and get the same ids through real servers, each on a host of its own, while servers are killed,
 * paused and cut off. Then the history of each id is checked for linearizability.
 *
 *   npm run durability:linearizable -- [--minutes 2] [--nodes 3] [--rate 30] [--seed 1]
 *
 * It needs root, because it makes network namespaces. Nothing outside them is touched.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { Random } from '@engram/kernel';
import { missingHosts, SeparateHosts } from '../harness/separate-hosts.js';
import { startOnHosts } from '../harness/servers-on-hosts.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '2' },
    nodes: { type: 'string', default: '3' },
    rate: { type: 'string', default: '30' },
    seed: { type: 'string', default: '1' },
  },
});
const [forMs, nodes] = [Math.round(Number(values.minutes) * 60_000), Number(values.nodes)];
if (!(forMs >= 15_000) || ![3, 4, 5].includes(nodes))
  throw new Error('give --minutes from 0.25 on, and 3 to 5 --nodes');
if (missingHosts !== undefined) throw new Error(missingHosts);

/** Generous, because a busy machine is no reason to give up. */
const patienceMs = 600_000;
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
    // Enough for each server to lead some, and few enough for a failover to cost little CPU.
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '12',
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${nodes}`,
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: servers.map((each) => `${hosts.address(each)}:7946`).join(),
  };
  outputs.push(startOnHosts(hosts, [server], directory, () => environment));
}

function signal(server: number, name: NodeJS.Signals): void {
  for (const pid of hosts.processes(server))
    try {
      process.kill(pid, name);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
}

async function kill(server: number): Promise<void> {
  signal(server, 'SIGKILL');
  while (hosts.processes(server).length > 0) await pause(20);
}

const ended = (): number[] => servers.filter((server) => hosts.processes(server).length === 0);

/** Resolves to whether all servers have become ready in time. Gives up when one has ended. */
async function whenReady(withinMs: number): Promise<boolean> {
  const [command, ...rest] = [...hosts.on(clientHost), 'curl', '-sf', '-m', '10'];
  const probe = (server: number) => promisify(execFile)(command, [...rest, `${urlOf(server)}/readyz`]);
  for (const untilMs = performance.now() + withinMs; performance.now() < untilMs; await pause(1_000)) {
    const answers = await Promise.allSettled(servers.map(probe));
    if (answers.every(({ status }) => status === 'fulfilled')) return true;
    if (ended().length > 0) break;
  }
  return false;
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

interface Recording {
  /** Undefined while it runs. */
  hasPassed: boolean | undefined;
  readonly output: Promise<string>;
}

/** Resolves once the clients work. The recorder refuses to begin while a server does not answer, so it is started again. */
async function beginRecording(): Promise<Recording> {
  const [command, ...rest] = [
    ...hosts.on(clientHost),
    ...[process.execPath, netsim, 'record', ...servers.map(urlOf), '--linearizable', '--for', `${forMs}ms`],
    ...['--rate', values.rate, '--clients', '48', '--seed', values.seed, '--out', join(directory, 'history.jsonl')],
  ];
  for (let attempt = 1; ; attempt++) {
    if (!(await whenReady(patienceMs))) throw new Error('the servers do not become ready');
    let hasBegun = false;
    const recording: Recording = {
      hasPassed: undefined,
      output: new Promise((done) => {
        const recorder = execFile(command, rest, { timeout: forMs + patienceMs }, (error, stdout, stderr) => {
          recording.hasPassed = error === null;
          done(`${stdout}${stderr}`);
        });
        recorder.stdout?.once('data', () => (hasBegun = true));
      }),
    };
    while (!hasBegun && recording.hasPassed === undefined) await pause(100);
    if (hasBegun) return recording;
    if (attempt === 10) throw new Error(`the clients do not begin: ${await recording.output}`);
  }
}

/** Resolves to whether the history has passed, and no server has ended by itself. */
async function drill(): Promise<boolean> {
  for (const server of servers) start(server);
  const recording = await beginRecording();
  const beganMs = performance.now();
  const say = (text: string): void => console.log(`${Math.round((performance.now() - beganMs) / 1_000)} s: ${text}`);
  const caused = new Map<string, number>();
  let crashes = 0;
  for (;;) {
    // Requests that succeed are what the check judges, so the cluster is whole for most of the time.
    await pause(4_000 + random.below(6_000));
    if (performance.now() > beganMs + forMs - 5_000 || recording.hasPassed !== undefined) break;
    for (const server of ended()) {
      say(`server ${server} has ended by itself, and is started again`);
      crashes++;
      start(server);
    }
    const [name, server] = [random.pick(Object.keys(faults)), random.pick(servers)];
    say(`${name}, server ${server}`);
    await faults[name]!(server);
    hosts.connect();
    caused.set(name, (caused.get(name) ?? 0) + 1);
    if (!(await whenReady(60_000))) say('not all servers have become ready');
  }
  const counts = [...caused].map(([name, count]) => `${count} × ${name}`);
  console.log(`faults: ${counts.join(', ')}\n${await recording.output}`);
  if (crashes > 0) console.log(`FAILED: a server has ended by itself ${crashes} times`);
  return recording.hasPassed === true && crashes === 0;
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
