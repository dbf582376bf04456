/**
 * Four nodes withdraw from an account of 30 under `lock`, with slow disks, kills, pauses and cuts. One of them has no
 * replica. The account must never pay more than it had, and no read may miss an earlier write or read.
 */
import { olderDisk, randomFaults } from '../../src/testing/fault-schedule.js';
import { Nemesis } from '../../src/testing/nemesis.js';
import { Cluster, type Machine } from '../../src/testing/simulate-cluster.js';
import type { SweptRun } from '../../src/testing/sweep.js';
import { Account, decodeBalance, encodeBalance } from '../account.js';

const faultsMs = 5_000;
const kinds = ['kill', 'kill', 'power-cut', 'slow-disk', 'slow-disk', 'pause', 'partition'] as const;

type Report = Pick<SweptRun, 'hash' | 'violations' | 'voidBecause' | 'facts' | 'lines'>;

export async function runAccountTrial({
  seed,
  transcript = 0,
  hasOlderDisk = false,
}: {
  seed: number;
  transcript?: number;
  /** Whether a disk goes back in time, in place of the other faults. */
  hasOlderDisk?: boolean;
}): Promise<Report> {
  const violations: string[] = [];
  const facts = { paid: 0, reads: 0, 'reads without a replica': 0, 'calls failed': 0, faults: 0 };
  let [isOpen, isEmpty, newestToken] = [false, false, 0];
  const tokens = new Set<number>();
  const cluster: Cluster<Account> = new Cluster({
    seed,
    nodes: 4,
    stateMachine: () => new Account(),
    node: { policies: { partitions: 1 } },
    transcriptLines: transcript,
    onEvent: ({ kind, node }) => {
      if (kind === 'ready' && isOpen) void withdraw(cluster.nodes.find(({ id }) => id === node)!);
    },
  });
  const random = cluster.world.random('account');

  async function read(machine: Machine<Account>): Promise<number> {
    const known = newestToken;
    const [token, balance] = decodeBalance(await machine.read('account'));
    if (token < known) violations.push(`${machine.id} read the write of token ${token} after that of ${known}`);
    newestToken = Math.max(newestToken, token);
    facts.reads += 1;
    if (machine.node?.replica('account').isReplica === false) facts['reads without a replica'] += 1;
    return balance;
  }

  async function withdraw(machine: Machine<Account>): Promise<void> {
    const { node } = machine;
    while (!isEmpty && machine.node === node) {
      const work = async ({ token }: { token: number }): Promise<boolean> => {
        if (tokens.has(token)) violations.push(`token ${token} was given twice`);
        tokens.add(token);
        const balance = await read(machine);
        if (balance < 1) return false;
        await machine.append('account', encodeBalance(token, balance - 1));
        newestToken = Math.max(newestToken, token);
        return true;
      };
      const leaseMs = random.pick([0, 0, 1_000]);
      try {
        if (await machine.lock('account', work, { leaseMs })) facts.paid += 1;
        else isEmpty = true;
        if (random.chance(0.3)) await read(machine);
      } catch {
        facts['calls failed'] += 1;
      }
      await cluster.sleep(random.below(hasOlderDisk ? 2_000 : 400));
    }
  }

  const voidBecause = (await cluster.run(60_000, () => cluster.nodes.every(({ isReady }) => isReady)))
    ? []
    : ['the cluster did not form'];
  random.pick(cluster.nodes).diskSyncMs = 100;
  const [nodes, fromMs] = [cluster.nodes.map(({ id }) => id), cluster.nowMs + 300];
  const nemesis = new Nemesis(
    cluster.world,
    () => cluster.nodes,
    () => undefined,
  );
  nemesis.supervise();
  nemesis.schedule(
    hasOlderDisk
      ? olderDisk(random, nodes, fromMs)
      : randomFaults(random, { nodes, kinds, fromMs, untilMs: fromMs + faultsMs, everyMs: 900, lastsMsMax: 2_000 }),
  );
  isOpen = true;
  for (const machine of cluster.nodes) void withdraw(machine);
  await cluster.run(faultsMs + 300, () => isEmpty);
  nemesis.repair();
  if (!(await cluster.run(120_000, () => isEmpty))) violations.push(`withdrawals stopped after ${facts.paid}`);
  if (facts.paid > 30) violations.push(`an account of 30 paid ${facts.paid}`);
  facts.faults = nemesis.caused.filter(({ of }) => of !== undefined).length;
  return { hash: cluster.hash(), violations, voidBecause, facts, lines: cluster.transcript() };
}
