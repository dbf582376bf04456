/** The time from `kill -9` of a leader until the next one, beside etcd: `npm run bench -- takeover [--rounds 5]`. */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { missing } from '../../e2e/harness/local-servers.js';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { longestOutage } from '../peers/outage.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { median } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { electionTakeover } from './etcd-election.js';
import { LeadingNodes } from './leading-nodes.js';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    stale: { type: 'boolean', default: false },
    isolated: { type: 'boolean', default: false },
  },
});
const rounds = Number(values.rounds);
const complaint = !(Number.isInteger(rounds) && rounds > 0)
  ? `--rounds wants a whole number from 1 on, not ${values.rounds}`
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
  const nodes = await LeadingNodes.start(world.directory());
  const etcd = await PeerCluster.start(await etcdSystem(world, [Buffer.from('value')], 3));
  const [ours, raft, election]: [number[], number[], number[]] = [[], [], []];
  let ttlSeconds = 0;
  try {
    for (let round = 0; round < rounds; round += 1) {
      const elected = await electionTakeover(etcd.servers[0]!.url, `round-${round}`);
      ttlSeconds = elected.ttlSeconds;
      election.push(elected.tookMs);
      raft.push(await longestOutage(etcd, round, 50));
      await etcd.restartKilled();
      // The kill falls anywhere between two renewals of the lease.
      await pause(Math.random() * 300);
      ours.push(await nodes.takeover());
    }
  } finally {
    await Promise.all([nodes.close(), etcd.close()]);
    await world.close();
  }
  for (const [what, times] of [
    ['lead, until the next node leads', ours],
    ['etcd, until it takes writes again', raft],
    [`etcd's Election API with a TTL of ${ttlSeconds} s`, election],
  ] as const) {
    const range = `${Math.min(...times).toFixed(0)} to ${Math.max(...times).toFixed(0)}`;
    const ratio = times === ours ? '' : `; lead ÷ this: ${(median(ours) / median(times)).toFixed(2)}`;
    console.log(`${what}: median ${median(times).toFixed(0)} ms (${range})${ratio}`);
  }
}
