import { parseArgs } from 'node:util';
import { answerHelp, seedsOf } from '../../../../tools/testing/sweep-command.js';
import { runLogTrial, schedules, type Schedule } from './log-trial.js';
import { plantedBugs } from './planted-bugs.js';
import { operations, type Operation } from './pod-program.js';

const help = `npm run sweep -w @engram/replication -- 1..1000 [BUG] [--faults SCHEDULE] [--without OPERATION,…]

One program uses all of openLog, on one to five replicas.

  BUG        Plants a bug, and stops at the first seed that finds it: ${Object.keys(plantedBugs).join(', ')}.
  --faults   The schedule of faults, which the seed picks otherwise: ${Object.keys(schedules).join(', ')}.
             Only this option picks lasting, in which one replica half fails and stays so, while a majority must serve.
             Its replicas differ in their limits, versions and autoPromote, and some send invented messages.
  --without  The operations to leave out: ${operations.join(', ')}.`;

answerHelp(help);
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { faults: { type: 'string' }, without: { type: 'string' } },
});
const [range = '1..1000', bug] = positionals;
const seeds = seedsOf(range, help);
const schedule = values.faults as Schedule | undefined;
const without = (values.without?.split(',') ?? []) as Operation[];
const isUnderstood =
  (bug === undefined || Object.hasOwn(plantedBugs, bug)) &&
  (schedule === undefined || Object.hasOwn(schedules, schedule)) &&
  without.every((operation) => operations.includes(operation));
if (!isUnderstood) {
  console.error(help);
  process.exit(2);
}
if (bug) plantedBugs[bug]!();
const totals: Record<string, number> = { passed: 0, failed: 0 };
for (const seed of seeds) {
  if (bug && totals['failed']) break;
  const { violations, facts } = await runLogTrial(seed, { schedule, without });
  const shown = new Set([...violations.slice(0, 2), ...violations.slice(-2)]);
  if (shown.size > 0) console.log(`seed ${seed}: ${[...shown].join('; ')}`);
  totals[shown.size > 0 ? 'failed' : 'passed']!++;
  for (const [fact, count] of Object.entries(facts)) {
    const before = totals[fact] ?? 0;
    totals[fact] = fact.startsWith('longest') ? Math.max(before, count) : before + count;
  }
}
console.log(totals);
process.exitCode = totals['failed'] ? 1 : 0;
