import { planOf, randomFaults, type ClusterFault } from '@engram/cluster/internal/simulation';
import { EngramError, Random } from '@engram/kernel';
import { isRepair } from '../clusters/fault.js';
import { fewer, onlyFaults } from '../fewer-faults.js';
import { installSwitches } from './ambient/switches.js';
import { failureOf } from './failure-report.js';
import { preloadAdvice } from './guard.js';
import { newTest, resolveOptions, type ResolvedOptions } from './options.js';
import { ServiceRun, type Keeps, type ServicePlan } from './service-run.js';
import type { PassedRun, ServiceTest, SimulateServiceOptions } from './service-test.js';

type Play = (plan: ServicePlan, keeps?: Keeps) => Promise<ServiceRun>;

/** These leave a process running with an outdated view, so every second seed has each. */
const favoured = ['pause', 'partition'];
const shrinkRunsMax = 60;
const shortSettleMs = 11_000;
const repeatAdvice = `Look for state in a module, which outlives a run: create it inside start or setUp, and use a dependency once before the test if it sets itself up at first use. ${preloadAdvice}, so that none copies a real clock or random function.`;

// This serves the modules that load after this one, even without the preload.
installSwitches();

/** A process can run one world at a time, so concurrent tests take turns. */
let latest: Promise<unknown> = Promise.resolve();

/**
 * Runs several processes of a service on simulated machines, once for each seed, under the faults that the seed chooses.
 *
 * @param setUp Called before each run, so that no run sees the state of another.
 * @throws EngramError `assertion_failed` for the first seed that fails. Its `details` have the `seed`, the `faults` that are
 *   left after shrinking, and the path of the timeline `page`; its `cause` is what the test has thrown.
 */
export async function simulateService<Service>(
  setUp: () => ServiceTest<Service> | PromiseLike<ServiceTest<Service>>,
  options: SimulateServiceOptions = {},
): Promise<PassedRun[]> {
  const resolved = resolveOptions(options);
  if ('clock' in setImmediate || '_isMockFunction' in setImmediate)
    throw new EngramError('precondition_failed', 'simulateService has its own clock; call useRealTimers() before it.');
  const play: Play = (plan, keeps = {}) => {
    const run = latest.then(async () => {
      const test = await newTest(setUp);
      // The promises that the test runner has pending must not run under the guard.
      await new Promise((resolve) => setImmediate(resolve));
      return new ServiceRun<unknown>(test, plan).play(keeps);
    });
    latest = run.then(
      () => undefined,
      () => undefined,
    );
    return run;
  };

  const passed: PassedRun[] = [];
  let refusal: Error | undefined;
  for (const seed of resolved.seeds) {
    const { orchestrator, names } = resolved;
    const pods = orchestrator && planOf(Random.fromSeed(seed).fork('pods'), names.length, orchestrator);
    const isFirst = passed.length === 0;
    const keeps = { output: true, journal: isFirst };
    const run = await play({ ...resolved, seed, pods, schedule: scheduleOf(seed, resolved) }, keeps);
    // The repetitions of a seed print nothing.
    run.printout.print(seed);
    if (run.failure) throw await explain(run, play, resolved.reportDirectory);
    const again = isFirst ? await play(run.plan, keeps) : run;
    if (!isSame(run, again))
      throw new EngramError('assertion_failed', notRepeated(run, again), { hint: repeatAdvice, details: { seed } });
    passed.push(summaryOf(run));
    refusal = run.refusal ?? refusal;
  }
  if (passed.some(({ requests }) => requests.begun > 0) && passed.every(({ requests }) => requests.succeeded === 0))
    throw new EngramError(
      'assertion_failed',
      `No call of the workload succeeded, so the runs prove nothing: ${refusal?.message ?? 'none has returned'}`,
      { cause: refusal, hint: 'Make the workload succeed with { faults: [] } first.' },
    );
  return passed;
}

/** Each seed takes a few of the kinds, and its own pace: many bugs need one fault that is long and undisturbed. */
function scheduleOf(seed: number, { names, faults, durationMs }: ResolvedOptions): ClusterFault[] {
  if (faults.length === 0) return [];
  const random = Random.fromSeed(seed).fork('faults');
  return randomFaults(random, {
    nodes: names,
    kinds: [
      ...random.shuffle(faults).slice(0, 1 + random.below(4)),
      ...faults.filter((kind) => favoured.includes(kind) && random.chance(0.5)),
    ],
    fromMs: 0,
    untilMs: durationMs,
    everyMs: Math.min(random.pick([2_000, 4_000, 8_000]), Math.floor(durationMs / 2)),
    lastsMsMax: random.pick([3_000, 10_000, 20_000]),
  });
}

async function explain(failed: ServiceRun, play: Play, directory: string | undefined): Promise<EngramError> {
  const again = `Repeat it with { seeds: [${failed.plan.seed}] }.`;
  // Each further run would touch the real machine again.
  if (failed.failure?.source === 'host') return failureOf(failed, again, directory);
  const repeated = await play(failed.plan, { output: true, journal: true });
  if (!isSame(failed, repeated)) {
    const other = failed.ambient.journal.isKept ? failed : await play(failed.plan, { output: true, journal: true });
    return failureOf(failed, notRepeated(other, repeated), directory);
  }
  // Most of such a run is the wait for the invariant. So shrink with a short wait first, and confirm with the whole.
  const { settleMs } = failed.plan;
  if (failed.failure?.source === 'invariant' && settleMs > shortSettleMs) {
    const { plan } = await shrink(failed, (smaller) => play({ ...smaller, settleMs: shortSettleMs }));
    const confirmed = await play({ ...plan, settleMs }, { output: true });
    if (confirmed.failure?.source === 'invariant') return failureOf(confirmed, again, directory);
  }
  const smallest = await shrink(failed, play);
  const replay = await play(smallest.plan, { output: true });
  return isSame(smallest, replay)
    ? failureOf(replay, again, directory)
    : failureOf(failed, notRepeated(smallest, replay), directory);
}

/** Removes faults for as long as the run fails in the same place. */
async function shrink(failed: ServiceRun, play: Play): Promise<ServiceRun> {
  if (failed.plan.pods) return fewerChanges(failed, play);
  let [smallest, runs] = [failed, 0];
  const tryWith = async (faults: readonly ClusterFault[]): Promise<boolean> => {
    if (runs++ >= shrinkRunsMax) return false;
    const run = await play({ ...failed.plan, schedule: onlyFaults(smallest.plan.schedule, faults, isRepair) });
    if (run.failure?.source === failed.failure?.source) smallest = run;
    return smallest === run;
  };
  if (failed.nemesis.caused.length > 0 && !(await tryWith([])))
    await fewer(
      () => smallest.plan.schedule.filter((fault) => !isRepair(fault)),
      async (faults) => faults.length > 0 && tryWith(faults),
    );
  return smallest;
}

/** Keeps the first changes that are enough. Without an earlier one, a later change would meet another number of pods. */
async function fewerChanges(failed: ServiceRun, play: Play): Promise<ServiceRun> {
  const pods = failed.plan.pods!;
  for (let count = 0; count < Math.min(failed.changes.length, shrinkRunsMax); count++) {
    const run = await play({ ...failed.plan, pods: { ...pods, changes: pods.changes.slice(0, count) } });
    if (run.failure?.source === failed.failure?.source) return run;
  }
  return failed;
}

function notRepeated(one: ServiceRun, other: ServiceRun): string {
  const difference = isSame(one, other) ? [] : one.ambient.journal.differenceTo(other.ambient.journal);
  return ['The same seed gave two different runs.', ...difference, repeatAdvice].join('\n');
}

function isSame(one: ServiceRun, other: ServiceRun): boolean {
  return one.world.hash() === other.world.hash() && one.failure?.source === other.failure?.source;
}

function summaryOf({ plan, world, requests }: ServiceRun): PassedRun {
  const count = (wanted: string): number => requests.filter(({ outcome }) => outcome === wanted).length;
  return {
    seed: plan.seed,
    hash: world.hash(),
    requests: { begun: requests.length, succeeded: count('acknowledged'), failed: count('failed') },
  };
}
