/**
 * The processes of a service use the store, locks and messages through the events of a plan. Each key must be linearizable, the
 * cluster must heal after each event, and every kind of call must succeed in the end.
 */
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import type { SweptRun } from '../../../src/testing/sweep.js';
import { judge } from '../../porcupine/judge.js';
import { Instance } from './deployment.js';
import { needsSilence, play } from './events.js';
import { makeEveryCall } from './every-call.js';
import { giveCommands, undoCommands } from './operator.js';
import { planInWords, type Plan } from './plan.js';
import { librarySetUp, openSetUp } from './set-ups.js';
import { slowDownLinks } from './slow-links.js';
import type { Trial } from './trial.js';
import type { StoreMachine } from './world.js';

type Report = Pick<SweptRun, 'hash' | 'violations' | 'voidBecause' | 'facts' | 'lines'> & Pick<Trial, 'longestMs'>;

export async function runStoreTrial(plan: Plan, transcript = 0): Promise<Report> {
  const setUp = (plan.api === 'openCluster' ? openSetUp : librarySetUp)(plan, transcript);
  const { trial, calls } = setUp;
  const { cluster, history, violations } = trial;
  let step = 'the start';

  async function heal(): Promise<void> {
    const heals = () => cluster.run(60_000, () => trial.processes.every((each) => each.isReady && isIdle(each)), 100);
    if (!(await heals())) throw new Error(`the cluster did not heal: ${trial.describe()}`);
  }

  try {
    slowDownLinks(trial);
    await setUp.start();
    for (const machine of trial.processes) machine.diskSyncMs = trial.random.pick([0.3, 5, 30]);
    void giveCommands(trial);
    for (const event of plan.events) {
      step = event.kind;
      trial.count(event.kind);
      trial.phase = needsSilence(event) ? 'silent' : 'open';
      await play(trial, event, setUp.tuning);
      trial.nemesis.repair();
      [trial.phase, trial.slowdown] = ['open', 1];
      await cluster.run(needsSilence(event) ? 2_000 : 1_000);
      trial.phase = 'silent';
      if (plan.commands === 'all') await undoCommands(cluster as Cluster<Ledger>);
      await heal();
    }
    [trial.phase, step] = ['over', 'the last calls'];
    // A node of `startClusterNode` takes no locks while it distrusts its disk.
    if (plan.api === 'startClusterNode')
      await cluster.run(120_000, () => trial.nodes.every(({ node }) => node?.driver.core?.disk.state === 'ok'), 500);
    await cluster.settle(
      Promise.all(trial.processes.map((each) => each.within((handle) => makeEveryCall(handle, `${each.id}.`)))),
    );
    await setUp.check();
    await calls.empty();
  } catch (error) {
    trial.violate(`thrown in ${step}, at ${Math.round(cluster.nowMs)}: ${(error as Error).message}`);
  }
  violations.push(...judge(history.calls));
  const lines = [...cluster.world.transcript.lines(), planInWords(plan)];
  return {
    hash: cluster.world.hash(),
    violations,
    voidBecause: reasonsForVoid(trial),
    facts: factsOf(trial),
    longestMs: trial.longestMs,
    lines,
  };
}

function isIdle(machine: StoreMachine): boolean {
  const handle = machine instanceof Instance ? machine.cluster : machine.node;
  return handle !== undefined && Object.values(handle.metrics().calls).every(({ open }) => open === 0);
}

function reasonsForVoid({ history, violations }: Trial): string[] {
  const isJudged = [...history.calls.values()]
    .flat()
    .some(({ verb, result }) => verb !== 'get' && result !== undefined);
  return isJudged || violations.length > 0 ? [] : ['the history has no acknowledged write'];
}

function factsOf({ plan, cluster, history, nemesis, facts }: Trial): Record<string, number> {
  const damaged = cluster.nodes.find(({ damagedFile }) => damagedFile)?.damagedFile?.replace(/^.data.|\d+/g, '');
  return {
    ...history.counts,
    ...facts,
    ...(damaged && { [`${nemesis.caused.find((fault) => fault.damage)?.damage} ${damaged}`]: 1 }),
    ...Object.fromEntries(cluster.world.sometimes),
    [plan.api]: 1,
    faults: nemesis.caused.filter(({ of }) => of !== undefined).length,
    'simulated events': cluster.world.events,
    'simulated seconds': Math.round(cluster.nowMs / 1_000),
  };
}
