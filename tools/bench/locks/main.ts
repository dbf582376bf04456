/**
 * Locks per second and their p99, beside etcd's Lock API: `npm run bench -- locks [--rounds 3] [--seconds 3]`. Each caller
 * takes a lock and releases it at once, again and again. A call of `lock` returns before its release, so the next one waits for that.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { missing } from '../../e2e/harness/local-servers.js';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { median } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';

interface Measured {
  readonly perSecond: number;
  readonly p99Ms: number;
}

/** The names of the callers in each of the three processes. */
const loads: Readonly<Record<string, (process: number) => string[]>> = {
  'free, 1 caller': (process) => (process === 0 ? ['one'] : []),
  'free, 48 callers': (process) => Array.from({ length: 16 }, (_, at) => `name-${process}-${at}`),
  'contended, 3 callers': () => ['shared'],
};

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    stale: { type: 'boolean', default: false },
    isolated: { type: 'boolean', default: false },
  },
});
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)];
const complaint = !(Number.isInteger(rounds) && rounds > 0 && seconds > 0 && seconds <= 600)
  ? '--rounds wants a whole number from 1 on, and --seconds a positive number up to 600'
  : values.isolated
    ? missing('etcd')
    : values.stale
      ? undefined
      : complaintAboutBuild(['packages/cluster']);
if (complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else await (values.isolated ? compare() : runIsolated());

async function compare(): Promise<void> {
  const world = new BenchContext(quickSizes, createCorpus(1, '1'), () => undefined);
  const etcd = await PeerCluster.start(await etcdSystem(world, [Buffer.from('value')], 3));
  const ports = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const seeds = ports.slice(0, 3);
  const ours = seeds.map((listen, at) =>
    start({ id: `node-${at}`, dataDirectory: world.directory(), listen, listenPeers: ports[3 + at], join: seeds }),
  );
  const theirs = etcd.servers.map(({ url }) => start({ etcdUrl: url }));
  try {
    await Promise.all([...ours, ...theirs].map(nextMessage));
    for (const [title, namesOf] of Object.entries(loads)) {
      const runs: [Measured[], Measured[]] = [[], []];
      // The first round warms up.
      for (let round = 0; round <= rounds; round += 1)
        for (const [at, clients] of [ours, theirs].entries()) runs[at]!.push(await measure(clients, namesOf));
      const [a, b] = runs.map(([, ...each]) => ({
        perSecond: median(each.map(({ perSecond }) => perSecond)),
        p99Ms: median(each.map(({ p99Ms }) => p99Ms)),
      })) as [Measured, Measured];
      const shown = ({ perSecond, p99Ms }: Measured): string => `${perSecond.toFixed(0)}/s, p99 ${p99Ms.toFixed(1)} ms`;
      const ratios = `rate ${(a.perSecond / b.perSecond).toFixed(2)}, p99 ${(a.p99Ms / b.p99Ms).toFixed(2)}`;
      console.log(`${title}: lock ${shown(a)}; etcd ${shown(b)}; lock ÷ etcd: ${ratios}`);
    }
  } finally {
    await Promise.all([...ours, ...theirs].map(async (child) => child.kill('SIGKILL') && once(child, 'exit')));
    await etcd.close();
    await world.close();
  }
}

function start(options: object): ChildProcess {
  // Without the loader, a node runs the build.
  const execArgv = 'etcdUrl' in options ? process.execArgv : [];
  const child = fork(join(import.meta.dirname, 'lock-client.mjs'), [JSON.stringify(options)], { execArgv });
  endWithThisProcess(child);
  return child;
}

async function nextMessage(child: ChildProcess): Promise<unknown> {
  return (await once(child, 'message', { signal: AbortSignal.timeout(60_000 + Math.ceil(seconds) * 1_000) }))[0];
}

async function measure(clients: readonly ChildProcess[], namesOf: (process: number) => string[]): Promise<Measured> {
  for (const [at, child] of clients.entries()) child.send({ names: namesOf(at), seconds });
  const results = (await Promise.all(clients.map(nextMessage))) as { tookMs: number[]; elapsedMs: number }[];
  const times = results.flatMap(({ tookMs }) => tookMs).sort((a, b) => a - b);
  return {
    perSecond: (1_000 * times.length) / Math.max(...results.map(({ elapsedMs }) => elapsedMs)),
    p99Ms: times[Math.ceil(0.99 * times.length) - 1]!,
  };
}
