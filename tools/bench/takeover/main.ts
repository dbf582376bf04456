/** The time from `kill -9` of a leader until the next one, beside etcd: `npm run bench -- takeover [--rounds 5]`. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { missing } from '../../e2e/harness/local-servers.js';
import { end, Lab } from '../application/lab.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { median } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { electionTakeover } from './etcd-election.js';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    isolated: { type: 'boolean', default: false },
  },
});
const rounds = Number(values.rounds);
const complaint = !(Number.isInteger(rounds) && rounds > 0)
  ? `--rounds wants a whole number from 1 on, not ${values.rounds}`
  : values.isolated
    ? missing('etcd')
    : undefined;
if (complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else await (values.isolated ? compare() : runIsolated());

async function compare(): Promise<void> {
  const lab = new Lab();
  const { backend } = await lab.plainNodes();
  const etcd = await PeerCluster.start(await etcdSystem(lab, [], 3));
  const [ours, theirs]: [number[], number[]] = [[], []];
  let leaseMs = 0;
  const contender = async (): Promise<ChildProcess> => {
    const child = lab.start('contender', backend);
    await nextMessage(child);
    child.send({ leaseMs });
    return child;
  };
  let leader: ChildProcess | undefined;
  try {
    for (let round = 0; round < rounds; round += 1) {
      const elected = await electionTakeover(etcd.servers[0]!.url, `round-${round}`);
      leaseMs = 1_000 * elected.ttlSeconds;
      theirs.push(elected.tookMs);
      if (!leader) await nextMessage((leader = await contender()));
      const next = await contender();
      // The kill falls anywhere between two renewals of the lease.
      await pause((Math.random() * leaseMs) / 3);
      const killedAt = performance.now();
      await Promise.all([nextMessage(next), end(leader)]);
      ours.push(performance.now() - killedAt);
      leader = next;
    }
  } finally {
    await Promise.all([lab.endAll(), etcd.close()]);
  }
  const shown = (times: number[]): string =>
    `median ${median(times).toFixed(0)} ms (${Math.min(...times).toFixed(0)} to ${Math.max(...times).toFixed(0)})`;
  console.log(`leases of ${leaseMs} ms: lead ${shown(ours)}; etcd's Election API ${shown(theirs)}`);
  console.log(`lead ÷ etcd: ${(median(ours) / median(theirs)).toFixed(2)}`);
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return once(child, 'message', { signal: AbortSignal.timeout(60_000) });
}
