/** The two questions that `mutate` answers: which mutants survive, and whether another checkout notices more of them. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Mutant, Sample } from './plant.js';
import { fillSandbox } from './sandbox.js';
import { Trial } from './trial.js';

export interface Options {
  readonly root: string;
  readonly files: readonly string[];
  readonly sample: Sample;
  readonly specs: readonly string[] | undefined;
  readonly testsMs: number;
  /** The files in a directory that match any of the globs. */
  matches(patterns: readonly string[], directory: string): string[];
}

interface Side {
  readonly name: string;
  readonly sandbox: string;
  readonly mutants: readonly Mutant[];
  readonly switches: ReadonlyMap<string, number>;
  readonly trial: Trial;
}

const packageOf = ({ file }: Mutant): string => file.split('/', 2).join('/');

export async function printSurvivors(options: Options): Promise<void> {
  const here = await prepare('here', options.root, options);
  // A rule must have its test in the package that has the rule.
  for (const name of new Set(here.mutants.map(packageOf)))
    await tryOn(
      here,
      here.mutants.filter((mutant) => packageOf(mutant) === name),
      name,
      options,
    );
  const counts = { noticed: 0, survived: 0, unreached: 0 };
  for (const mutant of here.mutants) {
    const outcome = outcomeOf(here, mutant);
    counts[outcome]++;
    if (outcome !== 'noticed') console.log(`${mutant.file}:${mutant.line} ${outcome}: ${mutant.change}`);
  }
  console.log(
    `\n${counts.noticed} mutants were noticed, ${counts.survived} survived, and no short test reaches ${counts.unreached}.`,
  );
  finish([here], here.mutants, options);
}

/** Each checkout runs its own tests on its own code, with the mutants of the functions that are the same in both. */
export async function printComparison(other: string, options: Options): Promise<void> {
  const [here, there] = [await prepare('here', options.root, options), await prepare('there', other, options)];
  const sides = [here, there];
  const shared = here.mutants.filter(({ key }) => there.switches.has(key));
  const noticed = (side: Side): Mutant[] => shared.filter((mutant) => outcomeOf(side, mutant) === 'noticed');
  const only = (side: Side): Mutant[] =>
    noticed(side).filter((mutant) => outcomeOf(side === here ? there : here, mutant) !== 'noticed');
  console.log(`${shared.length} of ${here.mutants.length} sampled mutants are in functions that both checkouts have.`);
  await Promise.all(sides.map((side) => tryOn(side, shared, '{packages,apps}', options)));
  // One survivor can undo the effect of another, so the differences are tried again without the common survivors.
  await Promise.all(sides.map((side) => tryOn(side, sides.flatMap(only), '{packages,apps}', options)));

  for (const mutant of only(there))
    console.log(`${mutant.file}:${mutant.line} only there: ${mutant.change}\n    ${failureOf(there, mutant)}`);
  const columns = Object.entries({
    mutants: shared,
    'noticed here': noticed(here),
    'noticed there': noticed(there),
    'only here': only(here),
    'only there': only(there),
  });
  const row = (name: string): object =>
    Object.fromEntries(
      columns.map(([title, all]) => [title, all.filter((each) => name === 'all' || packageOf(each) === name).length]),
    );
  console.table(Object.fromEntries([...new Set(shared.map(packageOf)), 'all'].map((name) => [name, row(name)])));
  finish(sides, shared, options);
}

async function prepare(name: string, checkout: string, { files, sample }: Options): Promise<Side> {
  // The names are short, because tests put Unix sockets below them.
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'm')));
  console.error(`${name}: planting mutants in a copy below ${folder}`);
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const sandbox = join(folder, 's');
  const mutants = await fillSandbox(sandbox, realpathSync(checkout), files, sample);
  const trial = new Trial(sandbox, mutants.length, (line) => console.error(`${name}: ${line}`));
  process.prependListener('exit', () => trial.stop());
  return { name, sandbox, mutants, trial, switches: new Map(mutants.map(({ key }, at) => [key, at])) };
}

function tryOn(
  { sandbox, switches, trial }: Side,
  mutants: readonly Mutant[],
  folder: string,
  options: Options,
): Promise<void> {
  const specs = options
    .matches(options.specs ?? [`${folder}/**/*.{spec,laws}.ts`], sandbox)
    .filter((file) => /\.(spec|laws)\.ts$/.test(file) && !/node_modules|\.slow\.|\/any-input\.laws/.test(file));
  return trial.try(
    mutants.map(({ key }) => switches.get(key)!),
    specs.sort(),
    options.testsMs,
  );
}

function failureOf({ trial, switches }: Side, { key }: Mutant): string | undefined {
  return trial.noticed.get(switches.get(key)!);
}

function outcomeOf(side: Side, mutant: Mutant): 'noticed' | 'survived' | 'unreached' {
  if (failureOf(side, mutant) !== undefined) return 'noticed';
  return side.trial.reached.has(side.switches.get(mutant.key)!) ? 'survived' : 'unreached';
}

function finish(sides: readonly Side[], mutants: readonly Mutant[], { root }: Options): void {
  const bySide = (value: (side: Side) => unknown): object =>
    Object.fromEntries(sides.map((side) => [side.name, value(side)]));
  const report = {
    leftOut: bySide(({ trial }) => [...trial.leftOut]),
    mutants: mutants.map((mutant) => ({
      ...mutant,
      ...bySide((side) => failureOf(side, mutant) ?? outcomeOf(side, mutant)),
    })),
  };
  mkdirSync(join(root, '.cache'), { recursive: true });
  writeFileSync(join(root, '.cache/mutate.json'), JSON.stringify(report, undefined, 1));
  for (const { name, trial } of sides) {
    trial.stop();
    if (trial.leftOut.size > 0)
      console.log(`Tests that were left out ${name}, because they fail without a mutant: ${trial.leftOut.size}`);
  }
  console.log('The details are in .cache/mutate.json.');
}
