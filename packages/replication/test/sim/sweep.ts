/** `npm run sweep -w @engram/replication -- 1..1000 [BUG] [--older-disks]`. With a planted bug, it stops at the first seed that finds it. */
import { runLogTrial, scheduleOlderDisks } from './log-trial.js';
import { plantedBugs } from './planted-bugs.js';

const schedule = process.argv.includes('--older-disks') ? scheduleOlderDisks : undefined;
const [range = '1..1000', bug] = process.argv.slice(2).filter((word) => word !== '--older-disks');
const [from = NaN, to = from] = range.split('..').map(Number);
if (!(Number.isInteger(from) && from <= to) || (bug !== undefined && !Object.hasOwn(plantedBugs, bug))) {
  console.error(`usage: sweep FROM..TO [${Object.keys(plantedBugs).join(' | ')}] [--older-disks]`);
  process.exit(2);
}
if (bug) plantedBugs[bug]!();
const totals: Record<string, number> = { passed: 0, failed: 0 };
for (let seed = from; seed <= to && !(bug && totals['failed']); seed++) {
  const { violations, facts } = await runLogTrial(seed, schedule);
  if (violations.length > 0) console.log(`seed ${seed}: ${violations.slice(0, 3).join('; ')}`);
  totals[violations.length > 0 ? 'failed' : 'passed']!++;
  for (const [fact, count] of Object.entries(facts)) totals[fact] = (totals[fact] ?? 0) + count;
}
console.log(totals);
process.exitCode = totals['failed'] ? 1 : 0;
