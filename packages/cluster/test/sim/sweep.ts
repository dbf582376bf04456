/**
 * Trials of many seeds: `npm run sweep -w @engram/cluster -- --seeds 1..1000`. `--transcript 400` also prints the last
 * trace lines of each failed trial. `--external`: an engine outside of the cluster keeps the map. `--turns`: the nodes
 * call `lead` and `lock` in place of `append`. `--turn-cores`: bare cores take turns, which is faster. `--account`: the nodes
 * withdraw from one account under `lock`.
 */
import { parseArgs } from 'node:util';
import { Sweep } from '../../src/testing/sweep.js';
import { runAccountTrial } from './account-trial.js';
import { runTrial } from './cluster-trial.js';
import { runTurnCores } from './turn-cores.js';
import { runTurnTrial } from './turn-trial.js';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..100' },
    transcript: { type: 'string', default: '0' },
    external: { type: 'boolean', default: false },
    turns: { type: 'boolean', default: false },
    'turn-cores': { type: 'boolean', default: false },
    account: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});
const [from = 1, to = from] = values.seeds.split('..').map(Number);
if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to) || to < from)
  throw new Error(`--seeds wants a range such as 1..1000, not ${values.seeds}`);

const scenario = values.account
  ? 'account-trial'
  : values['turn-cores']
    ? 'turn-cores'
    : values.turns
      ? 'turn-trial'
      : 'cluster-trial';
const flags = (['external', 'turns', 'turn-cores', 'account'] as const)
  .map((flag) => (values[flag] ? ` --${flag}` : ''))
  .join('');
const sweep = new Sweep([scenario], console.log, values.verbose);
for (let seed = from; seed <= to; seed++) {
  const options = { seed, transcript: Number(values.transcript), isExternal: values.external };
  const again = `npm run sweep -w @engram/cluster -- --seeds ${seed} --transcript 400${flags}`;
  if (values.account) sweep.add({ ...(await runAccountTrial(options)), scenario, seed, again });
  else if (values['turn-cores']) sweep.add({ ...runTurnCores(seed), scenario, seed, again });
  else if (values.turns) sweep.add({ ...(await runTurnTrial(options)), scenario, seed, again });
  else {
    const report = await runTrial(options);
    sweep.add({ ...report, scenario, seed, again, voidBecause: report.void === undefined ? [] : [report.void] });
  }
}
process.exitCode = sweep.finish(performance.now());
