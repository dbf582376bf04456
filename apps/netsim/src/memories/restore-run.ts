/** Restores a backup of a run into a new cluster, under the first faults of the same plan, and records what that cluster has. */
import { frameOf } from '@engram/backup/node';
import { Nemesis } from '@engram/cluster/internal/simulation';
import type { ClusterFault } from '../clusters/fault.js';
import type { ClusterPlan } from '../clusters/plan.js';
import type { Outcome } from '../model/api.js';
import { settle, type Call, type Journal } from '../model/journal.js';
import type { Condition } from '../model/overlaps.js';
import { readRestored } from '../model/read-back.js';
import { MemoryCluster } from './cluster.js';
import { ConditionWatch } from './conditions.js';
import type { EngramProcess } from './engram-process.js';
import { faultsFromMs } from './scenarios.js';
import type { BackupPart } from './simulated-backups.js';
import { SimulatedTarget } from './simulated-target.js';

export interface RestoreRunOptions {
  readonly plan: ClusterPlan;
  readonly journal: Journal;
  /** A backup, and the increments of the archive that are restored after it. */
  readonly parts: readonly BackupPart[];
  /** The time on the clock of the journal at which the new cluster starts. */
  readonly startMs: number;
  readonly expireEveryMs: number;
  readonly transcript: number;
}

export interface RestoreRun {
  readonly cluster: MemoryCluster;
  readonly conditions: readonly Condition[];
  /** Why the restored cluster could not be read. */
  readonly problem: string | undefined;
}

const backup = '20231114T221320Z-000000';
const faultsForMs = 4_000;
const withinMs = 120_000;

export async function runRestore(options: RestoreRunOptions): Promise<RestoreRun> {
  const { plan, journal, parts, startMs, expireEveryMs, transcript } = options;
  const seed = `${plan.seed} restored`;
  const cluster = new MemoryCluster({ seed, nodes: plan.names.length, partitions: 2, expireEveryMs, transcript });
  for (const machine of cluster.machines) machine.skew(Math.ceil(startMs));
  const target = new SimulatedTarget(cluster, startMs);
  const nemesis = new Nemesis(
    cluster.world,
    () => cluster.machines,
    () => undefined,
  );
  nemesis.supervise();
  const watch = new ConditionWatch(cluster, nemesis, startMs);
  const random = cluster.world.random('restore');
  const ended = (problem?: string): RestoreRun => ({ cluster, conditions: watch.conditions(), problem });
  if (!(await cluster.run(withinMs, () => cluster.isReady))) return ended(`no cluster: ${cluster.described()}`);
  watch.start();
  const formedMs = Math.ceil(cluster.nowMs);
  nemesis.schedule(firstFaults(plan.schedule), formedMs);
  cluster.world.at(formedMs + faultsForMs + 1, () => nemesis.repair());

  let lastFailure = '';
  const send = async <Result>(request: (process: EngramProcess) => Promise<Result>): Promise<Outcome<Result>> => {
    await target.sleep(1 + random.below(Math.ceil(faultsForMs / parts.length)));
    const sent = await target.on(random.pick(target.nodes()), (_, process) => request(process));
    if (sent.outcome !== 'ok') lastFailure = sent.code;
    return sent;
  };
  /** One run of `engram restore`, which any failure interrupts. */
  const restore = async (): Promise<boolean> => {
    const begun = await target.on(random.pick(target.nodes()), (operations, { backups }) =>
      backups!.restores.begin(backup, undefined, () => operations.listSpaces()),
    );
    if (begun.outcome !== 'ok') lastFailure = begun.code;
    if (begun.outcome !== 'ok') return target.sleep(300).then(() => false);
    for (let done = begun.result.partsDone; done < parts.length; done++) {
      const frames = Buffer.concat(parts[done]!.chunks.map(frameOf));
      if ((await send(({ backups }) => backups!.restores.apply(backup, frames))).outcome !== 'ok') return false;
      if ((await send(({ backups }) => backups!.restores.advance(backup, done + 1, false))).outcome !== 'ok')
        return false;
    }
    while ((await send(({ backups }) => backups!.restores.advance(backup, parts.length, true))).outcome !== 'ok');
    return true;
  };
  const call: Call = { kinds: ['restore'], node: '', startMs: target.nowMs(), endMs: Infinity, outcome: 'unknown' };
  journal.calls.push(call);
  let isRead = false;
  void (async () => {
    while (!(await restore()));
    settle(call, { outcome: 'ok', result: undefined }, target.nowMs());
    // What has diverged during the restore comes back first.
    while (cluster.nowMs < formedMs + faultsForMs || !cluster.isSettled) await target.sleep(200);
    while (!(await readRestored(target, journal, parts.at(-1)!))) await target.sleep(200);
    isRead = true;
  })();
  if (await cluster.run(withinMs, () => isRead)) return ended();
  return ended(call.outcome === 'ok' ? cluster.described() : `the restore does not end: ${lastFailure}`);
}

/** The faults of the first seconds, from time 0. No disk is lost, and no node joins. */
function firstFaults(schedule: readonly ClusterFault[]): readonly ClusterFault[] {
  return schedule.flatMap((fault): ClusterFault[] => {
    const atMs = Math.max(0, fault.atMs - faultsFromMs);
    if (fault.kind === 'jump-wall-clock') return [{ ...fault, atMs: Math.min(atMs, faultsForMs) }];
    if (fault.kind === 'join' || atMs > faultsForMs) return [];
    return [{ ...fault, atMs, ...(fault.kind === 'restart' && { storage: 'kept' }) }];
  });
}
