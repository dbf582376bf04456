import { Sweep } from '@engram/cluster/internal/simulation';
import { anyCommandOf, anyPlanOf, scenariosNamed } from '../any-run.js';
import { memoriesStorm } from '../memories/scenarios.js';
import { OverlapTable } from '../model/overlaps.js';
import { Samples } from '../statistics.js';
import { runAll } from '../worker-pool.js';
import { exitCodes, print, type Cli } from './cli.js';
import { Progress } from './progress.js';
import type { RunOptions } from './run.js';
import { shownSample } from './show-report.js';
import type { SeedRange } from './values.js';

export interface SweepOptions
  extends Pick<RunOptions, 'nodes' | 'preset' | 'lifeguard' | 'flaw' | 'habits' | 'faults'> {
  readonly seeds: SeedRange;
  readonly jobs: number;
  /** Another name of `flaw`. */
  readonly bug?: string;
  readonly transcript?: number;
  readonly verbose?: boolean;
}

/** From this many seeds on, every pair is expected to meet. */
const coveringSeeds = 500;

export async function sweep(cli: Cli, scenario: string, options: SweepOptions): Promise<number> {
  const { seeds, jobs, transcript, flaw = options.bug } = options;
  const chosen = scenariosNamed(scenario);
  const tasks = chosen.flatMap((each) =>
    Array.from({ length: seeds.to - seeds.from + 1 }, (_, index) => ({
      plan: anyPlanOf(each, { ...options, flaw, seed: String(seeds.from + index) }),
      transcript,
    })),
  );
  const samples = new Map(chosen.map(({ name }) => [name, new Samples()]));
  const runs = new Sweep([...samples.keys()], (line) => print(cli.stdout, line), options.verbose);
  const overlaps = new OverlapTable();
  const progress = new Progress(cli, tasks.length);
  const began = cli.now();
  try {
    await runAll(tasks, { jobs, script: cli.script, execArgv: cli.execArgv }, ({ report }) => {
      const { plan, checks } = report;
      if ('samples' in report) samples.get(plan.scenario)!.add(report.samples);
      if ('overlaps' in report && plan.scenario === memoriesStorm.name) overlaps.add(report.overlaps);
      const violations = checks.flatMap(({ checker, violations: [first, ...others] }) =>
        first === undefined ? [] : [`${checker}: ${first}${others.length > 0 ? ` (and ${others.length} more)` : ''}`],
      );
      runs.add({ ...report, scenario: plan.scenario, seed: Number(plan.seed), again: anyCommandOf(plan), violations });
      const last = runs.notPassed.at(-1);
      progress.step(`${runs.notPassed.length} not passed${last ? `, last seed ${last.seed}` : ''}`);
    });
  } finally {
    progress.stop();
  }
  const code = runs.finish(cli.now() - began, (name) => {
    if (name === memoriesStorm.name) return ['', ...overlaps.lines()];
    const measured = samples.get(name)!;
    return measured.names().map((sample) => shownSample(sample, measured.of(sample)));
  });
  const isNarrowed = (options.habits ?? options.faults ?? options.nodes ?? flaw) !== undefined;
  const mustCover = chosen.includes(memoriesStorm) && !isNarrowed && seeds.to - seeds.from + 1 >= coveringSeeds;
  const neverMet = mustCover ? overlaps.neverMet() : [];
  if (neverMet.length === 0) return code;
  print(cli.stdout, `VOID: the sweep proves nothing about ${neverMet.join(', ')}`);
  return code === exitCodes.passed ? exitCodes.void : code;
}
