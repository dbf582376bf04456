/**
 * `npm run alerts`: provokes each alert that calls somebody (`severity: page`), with a real Prometheus that asks three
 * real nodes on hosts of their own. Each trouble must make its alerts fire, and its end must clear them. All durations
 * in the rules are divided by 12, otherwise this would take an hour. It needs root, Prometheus and strace, and touches
 * nothing outside of the hosts that it makes.
 */
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { missingStrace, traceFailingSync } from '../harness/failing-sync.js';
import { missingHosts, SeparateHosts } from '../harness/separate-hosts.js';
import { startOnHosts } from '../harness/servers-on-hosts.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';
import { fasterRules } from './faster-rules.js';

const deployment = resolve(import.meta.dirname, '../../../deployments/prometheus');
const rules = readFileSync(join(deployment, 'engram-alerts.yml'), 'utf8');
const nodes = [1, 2, 3] as const;
/** The host of Prometheus, which reaches all nodes at any time. */
const observer = 4;
/** How long an alert may need to fire, and to clear, on a busy machine. */
const limitMs = 240_000;

interface Trouble {
  readonly what: string;
  readonly alerts: readonly string[];
  readonly begin: () => void | Promise<void>;
  readonly end: () => void | Promise<void>;
}

const hasPrometheus = spawnSync('prometheus', ['--version']).status === 0;
const missing =
  missingHosts ??
  missingSmallDisk ??
  (await missingStrace()) ??
  (hasPrometheus ? undefined : 'prometheus is not here; Debian has it in a package of this name');
if (missing !== undefined) {
  console.error(missing);
  process.exit(2);
}

const directory = mkdtempSync(join(tmpdir(), 'engram-alerts-'));
const hosts = new SeparateHosts(4);
const disk = new SmallDisk(64);
const logs: (() => string)[] = [];
process.once('exit', () => {
  hosts.remove();
  disk.remove();
  rmSync(directory, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const urlOf = (number: number): string => `http://${hosts.address(number)}:7432`;
/** Runs a command on the host of Prometheus. */
async function observe(...command: readonly string[]): Promise<string> {
  const [first, ...rest] = [...hosts.on(observer), ...command] as [string, ...string[]];
  return (await promisify(execFile)(first, rest)).stdout;
}

let ramLimit = '64TiB';

function start(...numbers: readonly number[]): void {
  for (const number of numbers)
    logs.push(
      // The second node is on a small disk.
      startOnHosts(hosts, [number], number === 2 ? disk.directory : directory, () => ({
        ENGRAM_SERVER_HTTP_BIND: `${hosts.address(number)}:7432`,
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${nodes.length}`,
        ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: nodes.map((each) => `${hosts.address(each)}:7946`).join(),
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64',
        ENGRAM_NODE_RAM_LIMIT: ramLimit,
      })),
    );
}

function kill(number: number): void {
  for (const pid of hosts.processes(number)) process.kill(pid, 'SIGKILL');
}

function restartWithRam(number: number, limit: string): void {
  ramLimit = limit;
  kill(number);
  start(number);
}

/** Stores through a node until it is ended. The memories are large enough to fill what is left of a full disk at once. */
function writeTo(number: number): ChildProcess {
  const body = join(directory, 'memory.json');
  writeFileSync(body, JSON.stringify({ content: 'something '.repeat(5_000) }));
  const request = `-H 'content-type: application/json' -d @${body} ${urlOf(number)}/api/v1/memory`;
  const line = `while :; do curl -s -o /dev/null --max-time 5 ${request}; sleep 0.2; done`;
  const [command, ...rest] = [...hosts.on(observer), 'sh', '-c', line] as [string, ...string[]];
  return spawn(command, rest, { stdio: 'ignore' });
}

let writer: ChildProcess | undefined;
let tracer: ReturnType<typeof traceFailingSync>;
const troubles: readonly Trouble[] = [
  {
    what: 'one of three nodes is cut off from the others, and clients go on writing to it',
    alerts: ['EngramNoQuorum', 'EngramClusterPartitioned', 'EngramErrorBudgetBurnsFast'],
    begin: () => {
      hosts.partition([1, 2], [3]);
      writer = writeTo(3);
    },
    end: () => hosts.connect(),
  },
  {
    what: 'a node is killed',
    alerts: ['EngramDown'],
    begin: () => kill(3),
    end: () => start(3),
  },
  {
    what: 'the disk of a node is full',
    alerts: ['EngramLogFull'],
    begin: () => {
      disk.fill();
      writer = writeTo(2);
    },
    end: () => disk.empty(),
  },
  {
    what: 'a node has too little RAM',
    alerts: ['EngramRamFull', 'EngramCallsNotServed'],
    begin: () => restartWithRam(3, '64MiB'),
    end: () => restartWithRam(3, '64TiB'),
  },
  {
    what: 'the disk of a node reports an error',
    alerts: ['EngramLogFailed', 'EngramDown'],
    begin: async () => {
      tracer = traceFailingSync(hosts.processes(1)[0]!);
      await tracer.attached;
      writer = writeTo(1);
    },
    end: () => {
      tracer.detach();
      kill(1);
      start(1);
    },
  },
];

/** The names of the alerts that fire now. */
async function firing(): Promise<ReadonlySet<string>> {
  const answer = JSON.parse(await observe('curl', '-s', 'http://127.0.0.1:9090/api/v1/alerts')) as {
    data: { alerts: { state: string; labels: { alertname: string } }[] };
  };
  return new Set(answer.data.alerts.filter(({ state }) => state === 'firing').map(({ labels }) => labels.alertname));
}

/** @returns seconds until the alerts fire, or none of them does; undefined if the time is up */
async function secondsUntil(alerts: readonly string[], fire: boolean, seen: Set<string>): Promise<string | undefined> {
  for (const began = performance.now(); performance.now() - began < limitMs; await pause(500)) {
    const now = await firing().catch(() => undefined);
    for (const name of now ?? []) seen.add(name);
    if (now !== undefined && alerts.every((name) => now.has(name) === fire))
      return ((performance.now() - began) / 1_000).toFixed(0);
  }
  return undefined;
}

async function whenReady(number: number): Promise<void> {
  const ask = (): Promise<string> => observe('curl', '-s', `${urlOf(number)}/readyz`).catch(() => '');
  for (const began = performance.now(); !(await ask()).includes('"ready":true'); await pause(500))
    if (performance.now() - began > limitMs)
      throw new Error(`node ${number} is not ready:\n${logs.map((log) => log()).join('')}`);
}

/** @returns whether the alerts of a trouble have fired, and cleared after its end */
async function tryOut({ what, alerts, begin, end }: Trouble): Promise<boolean> {
  if ((await secondsUntil(paging, false, new Set())) === undefined) throw new Error('alerts fire without a trouble');
  const seen = new Set<string>();
  await begin();
  const fired = await secondsUntil(alerts, true, seen);
  writer?.kill();
  await end();
  const cleared = await secondsUntil(paging, false, seen);
  const isRight = fired !== undefined && cleared !== undefined;
  const firing = fired === undefined ? 'did not all fire' : `fired after ${fired} s`;
  const clearing = cleared === undefined ? 'did not clear' : `cleared ${cleared} s after its end`;
  const others = [...seen].filter((name) => !alerts.includes(name));
  console.log(`${isRight ? 'ok  ' : 'FAIL'}  ${what}\n      ${alerts.join(', ')}: ${firing}, ${clearing}`);
  if (others.length > 0) console.log(`      also: ${others.join(', ')}`);
  return isRight;
}

const paging = [...rules.matchAll(/- alert: (\S+)(?:(?!- alert:)[^])*?severity: (\w+)/g)]
  .filter(([, , severity]) => severity === 'page')
  .map(([, name]) => name!);
const untried = paging.filter((name) => !troubles.some(({ alerts }) => alerts.includes(name)));
if (untried.length > 0) throw new Error(`no trouble here provokes ${untried.join(', ')}`);

writeFileSync(join(directory, 'rules.yml'), fasterRules(rules));
writeFileSync(
  join(directory, 'prometheus.yml'),
  JSON.stringify({
    global: { scrape_interval: '2s', evaluation_interval: '1s' },
    rule_files: ['rules.yml'],
    scrape_configs: [
      { job_name: 'engram', static_configs: [{ targets: nodes.map((number) => `${hosts.address(number)}:7432`) }] },
    ],
  }),
);
start(...nodes);
const [command, ...rest] = [
  ...hosts.on(observer),
  'prometheus',
  ...['--config.file', join(directory, 'prometheus.yml'), '--storage.tsdb.path', join(directory, 'tsdb')],
  ...['--web.listen-address', '127.0.0.1:9090', '--log.level', 'error'],
] as [string, ...string[]];
spawn(command, rest, { stdio: 'inherit' });

for (const number of nodes) await whenReady(number);
const results: boolean[] = [];
for (const trouble of troubles) results.push(await tryOut(trouble));
process.exit(results.every(Boolean) ? 0 : 1);
