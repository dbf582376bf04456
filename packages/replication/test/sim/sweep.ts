/**
 * `npm run sweep -w @engram/replication -- 1..1000 [BUG] [--faults SCHEDULE] [--without OPERATION,…]`. With a planted bug, it stops
 * at the first seed that finds it.
 */
import { parseArgs } from 'node:util';
import { runLogTrial, schedules, type Schedule } from './log-trial.js';
import { plantedBugs } from './planted-bugs.js';
import { operations, type Operation } from './pod-program.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { faults: { type: 'string' }, without: { type: 'string' } },
});
const [range = '1..1000', bug] = positionals;
const [from = NaN, to = from] = range.split('..').map(Number);
const schedule = values.faults as Schedule | undefined;
const without = (values.without?.split(',') ?? []) as Operation[];
const isUnderstood =
  Number.isInteger(from) &&
  from <= to &&
  (bug === undefined || Object.hasOwn(plantedBugs, bug)) &&
  (schedule === undefined || Object.hasOwn(schedules, schedule)) &&
  without.every((operation) => operations.includes(operation));
if (!isUnderstood) {
  const bugs = Object.keys(plantedBugs).join(' | ');
  console.error(
    `usage: sweep FROM..TO [${bugs}] [--faults ${Object.keys(schedules).join(' | ')}] [--without ${operations}]`,
  );
  process.exit(2);
}
if (bug) plantedBugs[bug]!();
const totals: Record<string, number> = { passed: 0, failed: 0 };
for (let seed = from; seed <= to && !(bug && totals['failed']); seed++) {
  const { violations, facts } = await runLogTrial(seed, { schedule, without });
  const shown = new Set([...violations.slice(0, 2), ...violations.slice(-2)]);
  if (shown.size > 0) console.log(`seed ${seed}: ${[...shown].join('; ')}`);
  totals[shown.size > 0 ? 'failed' : 'passed']!++;
  for (const [fact, count] of Object.entries(facts)) totals[fact] = (totals[fact] ?? 0) + count;
}
console.log(totals);
process.exitCode = totals['failed'] ? 1 : 0;
