/** Whole nodes whose clients contest a few ids. Only their answers are checked, so a run is short. */
import { Nemesis } from '@engram/cluster/internal/simulation';
import { checkLinearizability, HistoryRecorder, type Result } from '@engram/cluster/testing';
import type { MemoryOperations } from '@engram/engine/node';
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { shortened } from '../checkers/checker.js';
import { keysOf } from '../clusters/clients.js';
import { isRepair, nodesOf, type ClusterFault } from '../clusters/fault.js';
import type { ClusterPlan, MemorySettings } from '../clusters/plan.js';
import type { Played, RunClusterOptions } from '../clusters/run-cluster.js';
import { Contest, type Answer, type Move } from '../histories/contest.js';
import { MemoryCluster } from './cluster.js';

const formMs = 30_000;
const budgetMs = 600;
/** More than the check needs to judge a history. */
const readBackLeast = 24;

/** The times of the plan count from when the cluster has formed. */
export async function playLinearizable(
  plan: ClusterPlan,
  { partitions, clients, pauseMsMax }: MemorySettings,
  { transcript = 0 }: RunClusterOptions,
): Promise<Played> {
  const cluster = new MemoryCluster({ seed: plan.seed, nodes: plan.names.length, partitions, transcript });
  const random = cluster.world.random('clients');
  for (const machine of cluster.machines) machine.diskSyncMs = random.pick([0.3, 1, 5, 30]);
  const nemesis = new Nemesis(
    cluster.world,
    () => cluster.machines,
    () => undefined,
  );
  nemesis.supervise();
  const facts: Record<string, number> = {};
  const count = (what: string): void => void (facts[what] = (facts[what] ?? 0) + 1);
  const history = new HistoryRecorder(() => cluster.nowMs);
  const spaces = keysOf(partitions);
  const contest = new Contest({
    history,
    spaces,
    count,
    send: (node, move) => send(cluster, node, move),
    pause: (ms) => cluster.sleep(ms),
  });

  if (await cluster.run(formMs, () => cluster.isReady)) {
    const formedAtMs = Math.ceil(cluster.nowMs);
    nemesis.schedule(plan.schedule, formedAtMs);
    const work = async (client: string): Promise<void> => {
      for (;;) {
        await cluster.sleep(2 + random.below(pauseMsMax));
        if (cluster.nowMs >= formedAtMs + plan.quietAtMs) return;
        await contest.move(client, plan.names, random);
      }
    };
    // Requests are what a run costs. So a few clients work at random, and others write to a primary until a fault has hit it.
    const strike = async (fault: ClusterFault, index: number): Promise<void> => {
      await cluster.sleep(Math.max(0, fault.atMs - 60));
      const victim = nodesOf(fault)[0]!;
      const led = spaces.filter((_, partition) => cluster.map?.table[partition]?.primary === victim);
      while (led.length > 0 && cluster.nowMs < formedAtMs + fault.atMs + 200) {
        const isLast = cluster.nowMs >= formedAtMs + fault.atMs;
        await contest.strike(`striker${index + 1}`, plan.names, random, victim, random.pick(led));
        if (isLast) return;
        await cluster.sleep(1 + random.below(40));
      }
    };
    const faults = plan.schedule.filter((fault) => !isRepair(fault));
    await cluster.settle(
      Promise.all([
        ...Array.from({ length: clients }, (_, index) => work(`client${index + 1}`)),
        ...[...faults.slice(0, 1), ...faults].map(strike),
      ]),
    );
    await cluster.run(formMs, () => cluster.isReady);
    await cluster.settle(contest.readBack('reader', plan.names, random, readBackLeast), 300_000);
  }

  for (const fault of nemesis.caused) if (!isRepair(fault)) count(fault.of ?? fault.kind);
  const verdict = checkLinearizability(history);
  return {
    hash: cluster.world.hash(),
    checks: verdict.checks.map(({ name, promise, violations }) => ({
      checker: name,
      promise,
      violations: shortened(violations),
    })),
    voidBecause: verdict.void === undefined ? [] : [verdict.void],
    facts,
    lines: cluster.world.transcript.lines(),
    requests: { operations: history.operations },
    history: undefined,
  };
}

/** A node that is killed never answers, so the client has a timeout of its own. */
function send(cluster: MemoryCluster, node: string, move: Move): Promise<Answer> {
  const process = cluster.running.find(({ id }) => id === node);
  if (process === undefined) return cluster.sleep(100).then(() => ({ kind: 'refused', code: 'nobody-there' }));
  const answered = process
    .request(budgetMs, (operations) => perform(operations, move), { 'x-engram-consistency': move.consistency })
    .then(
      (result): Answer => ({ kind: 'done', result }),
      (error: unknown): Answer => {
        if (!(error instanceof EngramError)) throw error;
        return { kind: error.details['indeterminate'] === true ? 'unknown' : 'refused', code: error.code };
      },
    );
  return Promise.race([
    answered,
    cluster.sleep(2 * budgetMs).then((): Answer => ({ kind: 'unknown', code: 'silence' })),
  ]);
}

async function perform(operations: MemoryOperations, move: Move): Promise<Result> {
  const [space, id] = [move.space as SpaceId, move.id as MemoryId];
  if (move.call === 'get') {
    const { content } = await operations.get(space, id);
    return { value: content, partial: operations.staleReason !== undefined };
  }
  if (move.call === 'forget') await operations.forget(space, id, { ack: move.ack });
  else await operations.store({ space, id, content: move.content, tags: [] }, { ack: move.ack });
  return {};
}
