/** Faults of processes, links and clocks. */
import assert from 'node:assert/strict';
import type { EngramError } from '@engram/kernel';
import { receiptMs } from '../../../src/core/store/receipts.js';
import { rateLimitStore } from '../../../src/adapters/express-rate-limit.js';
import type { Turn } from '../../../src/index.js';
import { faultKinds, olderDisk, randomFaults, type ClusterFault } from '../../../src/testing/fault-schedule.js';
import type { Fault } from './plan.js';
import type { Trial } from './trial.js';
import { hostOf } from './world.js';

export const faultsMs = 8_000;

/** Schedules faults of all kinds. The returned function lets the rest of their time pass, and ends them. */
export function beginFaults(trial: Trial, disk: 'kept' | 'lost' | 'older' = 'kept'): () => Promise<void> {
  const { cluster, random, nemesis, plan } = trial;
  const [nodes, disks] = [trial.processes.map(({ id }) => id), cluster.nodes.map(({ id }) => id)];
  const fromMs = Math.ceil(cluster.nowMs) + 300;
  const often =
    plan.processesPerNode === 1 && random.chance(0.6)
      ? (['partition', 'partition'] as const)
      : (['kill', 'stop', 'pause'] as const);
  const kinds = [...faultKinds.filter((kind) => kind !== 'jump-wall-clock'), ...often];
  const span = {
    fromMs,
    untilMs: fromMs + faultsMs,
    everyMs: plan.api === 'openCluster' ? 700 : 900,
    lastsMsMax: 3_000,
  };
  nemesis.schedule(
    disk === 'older'
      ? olderDisk(random, disks, fromMs)
      : randomFaults(random, { nodes, disks, kinds, ...span, losesDisk: disk === 'lost', damageChance: 0.5 }),
  );
  // Expiry needs half of the nodes' clocks to be right. So one clock of a run is wrong, by up to a year, and never that of a single node.
  if (plan.nodes > 1 && !nemesis.caused.some(({ kind }) => kind === 'jump-wall-clock')) {
    const node = random.pick(nodes);
    const jump = (): ClusterFault => {
      const byMs = random.pick([-1, 1]) * random.pick([2_000, 7_200_000, 31_536_000_000]);
      return { atMs: fromMs + random.below(faultsMs), kind: 'jump-wall-clock', node, byMs, of: 'jump-wall-clock' };
    };
    nemesis.schedule(Array.from({ length: random.below(3) }, jump));
  }
  return async () => {
    await cluster.run(Math.max(1, span.untilMs - cluster.nowMs));
    nemesis.repair();
  };
}

/** An outage outlasts the timeout of calls. These must fail in time, while calls with a longer one take effect once and in their order. */
export async function rideOutOutage(trial: Trial, { of, forMs }: Extract<Fault, { kind: 'outage' }>): Promise<void> {
  const { cluster, random, processes } = trial;
  const holders = random.shuffle(cluster.nodes.filter(({ node }) => node));
  const down = of === 'the network' ? [] : holders.slice(of === 'a majority' ? 1 : 0);
  const caller = random.pick(processes.filter((each) => !down.includes(each)));
  if (of === 'the network') cluster.partition(...processes.map((each) => [each]));
  // Another process would take the directory of a dead one.
  const isSuspended = trial.plan.processesPerNode > 1 || random.chance(0.3);
  for (const machine of down)
    if (isSuspended) machine.pause(forMs);
    else machine.kill(random.pick(['process', 'power'] as const));
  let failure: EngramError | undefined;
  caller.within((handle) => handle.store('story').set('late', 1)).catch((error) => (failure = error));
  const patient = caller.within(async (handle) => {
    const sums: Promise<unknown>[] = [];
    for (; sums.length < 5; await hostOf(handle).sleep(forMs / 4.2))
      sums.push(handle.store('story').increment('patient', 1, { timeoutMs: 50_000 }).catch(String));
    return Promise.all(sums);
  });
  await cluster.run(11_000);
  assert.ok(failure?.retryable, `a call of ${caller.id} has not timed out: ${failure}`);
  await cluster.run(forMs - 12_000);
  const readLimit = () => caller.within(async (handle) => rateLimitStore(handle, 'story').get!('user'));
  readLimit().catch((error: Error) => trial.checkError(error, caller));
  await cluster.run(1_000);
  cluster.heal();
  if (!isSuspended) for (const machine of down) machine.restart();
  assert.deepEqual(await cluster.settle(patient, 20_000), [1, 2, 3, 4, 5]);
  // An adapter fails at once during a known outage, and must stop doing so.
  await cluster.settle(readLimit());
}

/** The open calls of a process wake up after their receipts have expired. */
export async function sleepLong({ cluster, random, history, processes }: Trial): Promise<void> {
  const sleeper = random.pick(processes);
  for (let call = 0; call < 5; call++)
    sleeper.within((handle) => history.callAtRandom(handle.store(), 2 * receiptMs)).catch(() => undefined);
  await cluster.run(random.below(3));
  sleeper.pause(receiptMs + 5_000);
  await cluster.run(receiptMs + 5_000);
}

/** A holder sleeps beyond its lease. Its signal must say so before any of its timers has run. */
export async function pauseLockHolder(trial: Trial): Promise<void> {
  const [sleeper, next] = [trial.processes.at(-1)!, trial.processes[0]!];
  const { signal } = await trial.on(
    sleeper,
    (handle) =>
      new Promise<Turn>((resolve, reject) => {
        handle.lock('paused', (turn) => (resolve(turn), hostOf(handle).sleep(1_000)), { leaseMs: 1_000 }).catch(reject);
      }),
  );
  sleeper.pause(5_000);
  if (!(await trial.on(next, (handle) => handle.lock('paused', () => signal.aborted))))
    trial.violate('locks: two holders, of which one is paused');
  await trial.cluster.run(5_000);
}
