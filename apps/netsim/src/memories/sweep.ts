/**
 * Trials of whole nodes from many seeds: `npm run sweep -w @engram/server -- --seeds 1..200`. Prints what failed with
 * the command that replays it, and exits 1 then, and also when a run proves nothing.
 *
 *     --habits reads,forgets   what clients do besides storing, `all` or `none`; by default the seed chooses
 *     --faults kill,partition  what breaks; by default a few kinds in each trial, drawn from its seed
 *     --bug early-answers      breaks the driver on purpose; seeds must fail then
 *     --transcript 400         prints the end of what happened in each trial that failed
 *     --verbose                prints the facts of every trial
 */
import { parseArgs } from 'node:util';
import { allHabits, habits as meanings, type Habit } from './habits.js';
import { faults, type Fault } from './nemesis.js';
import { plantedBugs, type PlantedBug } from './planted-bugs.js';
import { runTrial } from './trial.js';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..50' },
    habits: { type: 'string' },
    faults: { type: 'string' },
    bug: { type: 'string' },
    transcript: { type: 'string', default: '0' },
    verbose: { type: 'boolean', default: false },
  },
});
const [from = 1, to = from] = values.seeds.split('..').map(Number);
if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to) || to < from)
  throw new Error(`--seeds wants a range such as 1..200, not ${values.seeds}`);
const habits =
  values.habits === 'all'
    ? allHabits
    : (values.habits?.split(',').filter((name) => name !== 'none') as Habit[] | undefined);
const unknown = (habits ?? []).filter((habit) => !(habit in meanings));
if (unknown.length > 0) throw new Error(`--habits knows no ${unknown.join(', ')}; there are ${allHabits.join(', ')}`);
const breaks = values.faults?.split(',') as Fault[] | undefined;
const strange = breaks?.filter((fault) => !faults.includes(fault)) ?? [];
if (strange.length > 0) throw new Error(`--faults knows no ${strange.join(', ')}; there are ${faults.join(', ')}`);
const bug = values.bug === undefined ? undefined : (plantedBugs as Record<string, PlantedBug>)[values.bug];
if (values.bug !== undefined && bug === undefined)
  throw new Error(`--bug knows no ${values.bug}; there are ${Object.keys(plantedBugs).join(', ')}`);

const startedAt = performance.now();
const totals = new Map<string, number>();
let firstHash = '';
let [failed, voids, simulatedMs, events] = [0, 0, 0, 0];
for (let seed = from; seed <= to; seed++) {
  const report = await runTrial({ seed, habits, breaks, bug, transcript: Number(values.transcript) });
  for (const [fact, value] of Object.entries(report.facts)) totals.set(fact, (totals.get(fact) ?? 0) + value);
  firstHash ||= report.hash;
  simulatedMs += report.simulatedMs;
  events += report.events;
  if (values.verbose)
    console.log(
      seed,
      report.hash,
      `${(report.simulatedMs / 1_000).toFixed(0)} s`,
      report.void ?? '',
      JSON.stringify(report.facts),
    );
  if (report.void !== undefined && report.violations.length === 0) {
    voids++;
    console.log(`seed ${seed} proves nothing: ${report.void}`);
  }
  if (report.violations.length === 0) continue;
  failed++;
  for (const line of report.lines) console.log(line);
  const chosen = `${habits === undefined ? '' : ` --habits ${habits.join(',') || 'none'}`}${values.faults === undefined ? '' : ` --faults ${values.faults}`}${values.bug === undefined ? '' : ` --bug ${values.bug}`}`;
  console.log(
    `seed ${seed} failed:\n  ${report.violations.slice(0, 6).join('\n  ')}\n  again: npm run sweep -w @engram/server -- --seeds ${seed}${chosen} --transcript 400`,
  );
}
// Anything that does not depend on the seed would change the history of the second run.
const again = await runTrial({ seed: from, habits, breaks, bug });
if (again.hash !== firstHash) {
  failed++;
  console.log(
    `seed ${from} gave two histories, ${firstHash} and ${again.hash}: something in a node does not come from the seed`,
  );
}
const seconds = (performance.now() - startedAt) / 1_000;
console.log(
  `${to - from + 1} seeds, ${failed} failed, ${voids} void, ${seconds.toFixed(1)} s; ${(simulatedMs / 1_000 / seconds).toFixed(0)} simulated seconds and ${Math.round(events / seconds)} events a second`,
);
console.log(
  [...totals]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([fact, value]) => `${fact} ${value}`)
    .join(' · '),
);
process.exitCode = failed + voids > 0 ? 1 : 0;
