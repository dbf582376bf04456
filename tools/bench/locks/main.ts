/**
 * Locks per second and their p99, beside etcd's Lock API: `npm run bench -- locks [--rounds 3] [--seconds 3]`. Each caller
 * takes a lock and releases it at once, again and again.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { missing } from '../../e2e/harness/local-servers.js';
import { Lab } from '../application/lab.js';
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
    isolated: { type: 'boolean', default: false },
  },
});
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)];
const complaint = !(Number.isInteger(rounds) && rounds > 0 && seconds > 0 && seconds <= 600)
  ? '--rounds wants a whole number from 1 on, and --seconds a positive number up to 600'
  : values.isolated
    ? missing('etcd')
    : undefined;
if (complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else await (values.isolated ? compare() : runIsolated());

async function compare(): Promise<void> {
  const lab = new Lab();
  const etcd = await PeerCluster.start(await etcdSystem(lab, [], 3));
  const { backend } = await lab.plainNodes();
  const ours = [1, 2, 3].map(() => lab.start('contender', backend));
  const theirs = etcd.servers.map(({ url }) => lab.start('contender', url));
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
    await lab.endAll();
    await etcd.close();
  }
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
