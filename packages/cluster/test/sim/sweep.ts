import { parseArgs } from 'node:util';
import { answerHelp, seedsOf } from '../../../../tools/testing/sweep-command.js';
import { Sweep } from '../../src/testing/sweep.js';
import { runAccountTrial } from './account-trial.js';
import { runTrial } from './cluster-trial.js';
import { overusedExcuses, type Excuse } from './pods/excuses.js';
import { runPodTrial } from './pods/pod-trial.js';
import { setUpInWords, setUpOf } from './pods/stories.js';
import { runRecoveryTrial } from './recovery-trial.js';
import { drawLastingPlan, drawPlan, planInWords } from './store/plan.js';
import { runStoreTrial } from './store/store-trial.js';
import { runTurnCores } from './turn-cores.js';
import { runTurnTrial } from './turn-trial.js';

const help = `npm run sweep -w @engram/cluster -- --seeds 1..1000 [TRIAL] [OPTIONS]

Without a trial, library nodes append under faults. Every fifth seed has a round trip of 50 to 300 ms.

Trials
  --turns        The nodes call lead and lock.
  --turn-cores   Bare cores take turns, which is faster.
  --account      The nodes withdraw from one account under a lock. With --older-disks, a disk goes back in time.
  --recovery     Majorities are lost, survivors call recover, and clusters are founded again.
  --store        A service uses the store, locks and messages through a plan (store/plan.ts) of faults and an operator's slips.
                 Four of five seeds use openCluster, and one in eight has slow links and a steady load.
  --clients      The same, with openCluster in all seeds.
  --conditions   The same service under one lasting condition of a port, a link, a disk or the descriptors, or through deploys that
                 replace all nodes. Within 15 s, or 30 s for a slow disk, calls through the majority succeed, and a process
                 whose calls fail no longer says that it is ready.
  --pods         An orchestrator replaces and scales the nodes, with faults, jobs and bad releases. Each excuse for a lost
                 majority (pods/excuses.ts) has a ceiling.
The last four need Go, for Porcupine.

Options
  --only REGEXP     For the last four: skips the seeds whose plan does not match, as in --only outage.
  --story NAME      For --pods: plays one of pods/stories.ts.
  --timeline        For --pods: prints pods, voters and replicas.
  --external        An engine outside of the cluster keeps the map.
  --transcript 400  Prints the last trace lines of each failed trial.
  --verbose         Prints each run with its hash and facts.

With REACHED_BLOCKS set to an absolute path, a sweep records there which blocks of the cores, the store and recovery it reaches.
node tools/run.mjs tools/workspace/reached-blocks.ts DIRECTORY adds up those records. netsim needs --jobs 1 for that.`;

answerHelp(help);
const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..100' },
    transcript: { type: 'string', default: '0' },
    external: { type: 'boolean', default: false },
    turns: { type: 'boolean', default: false },
    'turn-cores': { type: 'boolean', default: false },
    account: { type: 'boolean', default: false },
    'older-disks': { type: 'boolean', default: false },
    recovery: { type: 'boolean', default: false },
    pods: { type: 'boolean', default: false },
    store: { type: 'boolean', default: false },
    clients: { type: 'boolean', default: false },
    conditions: { type: 'boolean', default: false },
    story: { type: 'string' },
    only: { type: 'string', default: '' },
    timeline: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});
const seeds = seedsOf(values.seeds, help);

const scenarios = [
  ['account', 'account-trial'],
  ['turn-cores', 'turn-cores'],
  ['turns', 'turn-trial'],
  ['pods', 'pod-trial'],
  ['recovery', 'recovery-trial'],
  ['store', 'store-trial'],
  ['clients', 'store-trial'],
  ['conditions', 'store-trial'],
] as const;
const scenario = scenarios.find(([flag]) => values[flag])?.[1] ?? 'cluster-trial';
const flags = (
  ['external', 'turns', 'turn-cores', 'account', 'older-disks', 'recovery', 'store', 'clients', 'conditions'] as const
)
  .map((flag) => (values[flag] ? ` --${flag}` : ''))
  .join('');
const sweep = new Sweep([scenario], console.log, values.verbose);
const excuses: (Excuse | undefined)[] = [];
const longest = new Map<string, { readonly ms: number; readonly seed: number }>();
for (const seed of seeds) {
  const options = { seed, transcript: Number(values.transcript), isExternal: values.external };
  const again = `npm run sweep -w @engram/cluster -- --seeds ${seed} --transcript 400${flags}`;
  if (values.account)
    sweep.add({
      ...(await runAccountTrial({ ...options, hasOlderDisk: values['older-disks'] })),
      scenario,
      seed,
      again,
    });
  else if (values['turn-cores']) sweep.add({ ...runTurnCores(seed), scenario, seed, again });
  else if (values.recovery) sweep.add({ ...(await runRecoveryTrial(options)), scenario, seed, again });
  else if (values.store || values.clients || values.conditions) await sweepStore(seed, again);
  else if (values.turns) sweep.add({ ...(await runTurnTrial(options)), scenario, seed, again });
  else if (values.pods) await sweepPods(seed);
  else {
    const report = await runTrial(options);
    sweep.add({ ...report, scenario, seed, again, voidBecause: report.void === undefined ? [] : [report.void] });
  }
}
process.exitCode = sweep.finish(performance.now(), () =>
  [...longest].map(([what, { ms, seed }]) => `  ${what}: up to ${ms} ms, in seed ${seed}`).sort(),
);
// The ceilings are shares of all seeds, and not of a selection.
for (const problem of values.only === '' ? overusedExcuses(excuses) : []) {
  console.log(`FAILED: ${problem}`);
  process.exitCode = 1;
}

async function sweepStore(seed: number, again: string): Promise<void> {
  const plan = values.conditions ? drawLastingPlan(seed) : drawPlan(seed, values.clients ? 'openCluster' : undefined);
  if (!new RegExp(values.only).test(planInWords(plan))) return;
  const { longestMs, ...report } = await runStoreTrial(plan, Number(values.transcript));
  for (const [what, ms] of Object.entries(longestMs))
    if (ms > (longest.get(what)?.ms ?? 0)) longest.set(what, { ms, seed });
  sweep.add({ ...report, scenario, seed, again });
}

async function sweepPods(seed: number): Promise<void> {
  const setUp = setUpOf(seed, values.story);
  const title = setUpInWords(setUp);
  if (!new RegExp(values.only).test(title)) return;
  const { timeline, lines, ...report } = await runPodTrial(setUp, Number(values.transcript));
  excuses.push(report.excuse);
  if (report.excuse) console.log(`Seed ${seed} has the excuse "${report.excuse}".`);
  if (values.timeline) console.log([title, ...timeline].join('\n'));
  const story = values.story === undefined ? '' : ` --story ${values.story}`;
  const again = `npm run sweep -w @engram/cluster -- --pods --seeds ${seed}${story} --timeline`;
  sweep.add({ ...report, lines: [...lines, title], scenario, seed, again });
}
