/**
 * Appends per second to three replicas, and the pause after a kill of the primary, beside NATS JetStream:
 * `npm run bench -- log [--rounds 3] [--seconds 2]`. One client sends entries of 350 bytes over TCP to the primary or to a
 * follower. Only the replicas of `openLog` encrypt.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { complaintAboutBuild } from '../build-check.js';
import { median } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { jetStreamGroup, logGroup, type Group, type Roles } from './groups.js';
import type { NatsClient } from './nats-client.js';

interface Measured {
  readonly perSecond: number;
  readonly p99Ms: number;
}

const entry = 'x'.repeat(350);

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
  const groups = [await logGroup(root), await jetStreamGroup(root, 'always'), await jetStreamGroup(root, '2m')];
  try {
    for (const group of groups) await group.start();
    await compareRates(groups, 'primary', 64);
    await compareRates(groups, 'follower', 64);
    await compareRates(groups, 'primary', 1);
    await groups[2]!.stop();
    await compareRates(groups.slice(0, 2), 'follower', 1);
    await comparePauses(groups.slice(0, 2));
  } finally {
    await Promise.all(groups.map((group) => group.stop()));
    rmSync(root, { recursive: true, force: true });
  }
}

async function compareRates(groups: readonly Group[], role: keyof Roles, inFlight: number): Promise<void> {
  const runs = groups.map((): Measured[] => []);
  // The first round warms up.
  for (let round = 0; round <= rounds; round++)
    for (const [at, group] of groups.entries()) {
      const roles = await group.roles();
      runs[at]!.push(await group.withClient(roles[role], (client) => measure(client, inFlight)));
    }
  const middle = (at: number, figure: keyof Measured): number => median(runs[at]!.slice(1).map((run) => run[figure]));
  for (const [at, { name }] of groups.entries()) {
    const rate = middle(at, 'perSecond');
    const ratio = at === 0 ? '' : `; openLog has ${(middle(0, 'perSecond') / rate).toFixed(2)} × its rate`;
    const figures = `${rate.toFixed(0)}/s, p99 ${middle(at, 'p99Ms').toFixed(1)} ms`;
    console.log(`${inFlight} in flight at the ${role}, ${name}: ${figures}${ratio}`);
  }
}

async function comparePauses(groups: readonly Group[]): Promise<void> {
  const medians: number[] = [];
  for (const group of groups) {
    const pausesMs: number[] = [];
    for (let round = 0; round < rounds; round++) pausesMs.push(await pauseAfterKill(group));
    medians.push(median(pausesMs));
    const ratio =
      medians.length === 1 ? '' : `; openLog pauses ${(medians[0]! / medians.at(-1)!).toFixed(2)} × as long`;
    const range = `${Math.min(...pausesMs).toFixed(0)} to ${Math.max(...pausesMs).toFixed(0)}`;
    console.log(`pause after a kill, ${group.name}: ${medians.at(-1)!.toFixed(0)} ms (${range})${ratio}`);
  }
}

/** The time from the kill of the primary to the next acknowledgement at a follower, which gets an entry every 10 ms. */
async function pauseAfterKill(group: Group): Promise<number> {
  // A primary that has just been elected is no typical case.
  await group.roles();
  await sleep(3_000);
  const { primary, follower } = await group.roles();
  const pauseMs = await group.withClient(follower, async (client) => {
    await client.request('entries', entry);
    const killedAt = performance.now();
    await group.kill(primary);
    let resumedAt: number | undefined;
    while (resumedAt === undefined) {
      if (performance.now() - killedAt > 30_000) throw new Error(`${group.name} has not resumed within 30 s`);
      client.request('entries', entry).then(
        () => (resumedAt ??= performance.now()),
        () => undefined,
      );
      await sleep(10);
    }
    return resumedAt - killedAt;
  });
  group.launch(primary);
  return pauseMs;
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
