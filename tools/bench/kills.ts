/** The time from `kill -9` of one of three servers with the preset `fast` until both others report it dead. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { ClusterProcesses, joinedWith, whenAll, whenSettled } from '../e2e/harness/cluster-processes.js';
import { freePorts } from '../e2e/harness/free-ports.js';
import { complaintAboutBuild } from './build-check.js';
import { median } from './ratio.js';

const usage = `npm run bench -- kills [--kills 100] [--clusters 1] [--partitions 1024] [--from CHECKOUT]
  --partitions  fewer than the server's default make each failover cheaper
  --clusters    run at the same time, and share the kills
  --from        measures this built checkout instead`;
const LIMIT_MS = 3_000;
const CASES = ['the cluster has settled', 'the victim has just restarted', 'a survivor has just restarted'] as const;

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '100' },
    clusters: { type: 'string', default: '1' },
    partitions: { type: 'string', default: '1024' },
    from: { type: 'string' },
    stale: { type: 'boolean', default: false },
  },
});
const [kills, clusters] = [Number(values.kills), Number(values.clusters)];
const results: { readonly when: string; readonly ms: number }[] = [];
const complaint = complain();
if (complaint === undefined) await measure();
else {
  console.error(complaint);
  process.exitCode = 2;
}

function complain(): string | undefined {
  if (![kills, clusters, Number(values.partitions)].every((count) => Number.isInteger(count) && count > 0))
    return usage;
  if (values.from === undefined) return values.stale ? undefined : complaintAboutBuild(['apps/server']);
  return existsSync(join(values.from, 'apps/server/dist'))
    ? undefined
    : `${values.from} is no built checkout of Engram`;
}

async function measure(): Promise<void> {
  const ports = await freePorts(3 * clusters);
  const runs = Array.from({ length: clusters }, (_, at) =>
    killInTurn(ports.splice(0, 3), Math.floor((kills + at) / clusters)),
  );
  const outcomes = await Promise.allSettled(runs);
  console.log(`| killed when | within ${LIMIT_MS / 1_000} s | median | slowest |\n|---|--:|--:|--:|`);
  for (const label of [...CASES, 'all']) {
    const times = results.filter(({ when }) => label === when || label === 'all').map(({ ms }) => ms);
    if (times.length === 0) continue;
    const seconds = [median(times), Math.max(...times)].map((ms) => `${(ms / 1_000).toFixed(2)} s`).join(' | ');
    console.log(`| ${label} | ${times.filter((ms) => ms <= LIMIT_MS).length} of ${times.length} | ${seconds} |`);
  }
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}

async function killInTurn(ports: readonly number[], count: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-bench-kills-'));
  const processes = new ClusterProcesses(directory, values.from ? { checkout: resolve(values.from) } : 'build');
  const environment = {
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: values.partitions,
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
  };
  const start = (at: number) => processes.start({ name: `node-${at + 1}`, swimPort: ports[at]!, environment });
  try {
    const nodes = await Promise.all([0, 1, 2].map(start));
    for (let turn = 0, victim = 0; turn < count; turn += 1) {
      const when = CASES[turn % CASES.length]!;
      if (when !== 'the victim has just restarted') victim = (victim + 1) % 3;
      await (when === 'the cluster has settled' ? whenSettled(nodes) : whenAll(nodes, joinedWith(3)));
      // The kill falls anywhere in a period.
      await pause(Math.random() * 250);
      const killedAt = performance.now();
      await nodes[victim]!.kill('SIGKILL');
      await whenAll(nodes.toSpliced(victim, 1), (view) => view.dead_nodes === 1 && view.alive_nodes === 2);
      results.push({ when, ms: performance.now() - killedAt });
      nodes[victim] = await start(victim);
    }
  } finally {
    await processes.close();
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
}
