/** Runs the quick tests of a sandbox against its mutants, the shortest first. */
import { availableParallelism } from 'node:os';
import { BrokenTests, search, type Run } from './search.js';
import { TestProcess, type Batch, type Survey } from './test-process.js';

export class Trial {
  /** The failure that each noticed mutant has caused. */
  readonly noticed = new Map<number, string>();
  readonly reached = new Set<number>();
  /** The tests that fail here without a mutant, such as those that read source files or need an earlier test. */
  readonly leftOut = new Set<string>();
  readonly #processes: readonly TestProcess[];
  readonly #surveys = new Map<string, Survey>();
  readonly #passes = new Map<number, number>();
  readonly #log: (line: string) => void;

  constructor(sandbox: string, switches: number, log: (line: string) => void) {
    this.#processes = Array.from(
      { length: Math.min(4, availableParallelism()) },
      () => new TestProcess(sandbox, switches),
    );
    this.#log = log;
  }

  /** `testsMs` limits how long the tests of one mutant take together. */
  async try(mutants: readonly number[], specs: readonly string[], testsMs: number): Promise<void> {
    if (mutants.length === 0) return;
    await this.#forEach('spec files', specs, async (file, runner) => {
      if (!this.#surveys.has(file)) this.#surveys.set(file, await runner.survey(file));
      for (const failure of this.#surveys.get(file)!.failures) this.leftOut.add(`${file} > ${failure}`);
    });
    const leftMs = new Map(mutants.map((mutant) => [mutant, testsMs]));
    const batches = specs.flatMap((file) => batchesOf(file, this.#surveys.get(file)!)).sort((a, b) => a.ms - b.ms);
    await this.#forEach('batches of tests', batches, async (batch, runner) => {
      const chosen = batch.reached.filter((mutant) => (leftMs.get(mutant) ?? -1) >= batch.ms);
      for (const mutant of chosen) {
        leftMs.set(mutant, leftMs.get(mutant)! - batch.ms);
        this.reached.add(mutant);
      }
      await this.#tryBatch(batch, chosen, runner);
      for (const mutant of chosen) this.#passes.set(mutant, (this.#passes.get(mutant) ?? 0) + 1);
    });
  }

  stop(): void {
    for (const runner of this.#processes) runner.stop();
  }

  async #tryBatch(batch: Batch, chosen: readonly number[], runner: TestProcess): Promise<void> {
    const chance = (mutant: number): number => 0.5 / (1 + (this.#passes.get(mutant) ?? 0)) ** 1.5;
    const run = async (active: readonly number[]): Promise<Run> => {
      const outcome = await runner.run(batch, active);
      if (active.length > 0 || outcome.failure === undefined) return outcome;
      // An earlier mutant may have left its effects in the process. Some tests pass only once in each, so the second run counts.
      runner.stop();
      await runner.run(batch, []);
      return runner.run(batch, []);
    };
    try {
      const alive = chosen.filter((mutant) => !this.noticed.has(mutant) && batch.reached.includes(mutant));
      for await (const [mutant, failure] of search(alive, run, chance))
        this.noticed.set(mutant, `${batch.file} > ${failure}`);
    } catch (error) {
      if (!(error instanceof BrokenTests)) throw error;
      this.leftOut.add(`${batch.file} > ${error.message}`);
      const survey = this.#surveys.get(batch.file)!;
      const others = survey.tests.filter(({ id }) => batch.ids.includes(id) && id !== error.testId);
      if (others.length > 0 && others.length < batch.ids.length)
        await this.#tryBatch(batchOf(batch.file, survey, others), chosen, runner);
    }
  }

  async #forEach<Item>(
    what: string,
    items: readonly Item[],
    work: (item: Item, runner: TestProcess) => Promise<void>,
  ): Promise<void> {
    let next = 0;
    const progress = setInterval(
      () => this.#log(`${next} of ${items.length} ${what}, ${this.noticed.size} mutants noticed`),
      60_000,
    );
    await Promise.all(
      this.#processes.map(async (runner) => {
        while (next < items.length) await work(items[next++]!, runner);
      }),
    ).finally(() => clearInterval(progress));
  }
}

/** Each run repeats the setup of its file, so tests that are short beside that run together. */
function batchesOf(file: string, survey: Survey): Batch[] {
  const groups: Survey['tests'][number][][] = [];
  let leftMs = -1;
  for (const test of survey.tests) {
    if (test.ms > leftMs) {
      groups.push([]);
      leftMs = Math.max(20, 3 * survey.setup.ms);
    }
    groups.at(-1)!.push(test);
    leftMs -= test.ms;
  }
  return groups.map((tests) => batchOf(file, survey, tests));
}

function batchOf(file: string, { setup }: Survey, tests: Survey['tests']): Batch {
  return {
    file,
    ids: tests.map(({ id }) => id),
    ms: tests.reduce((sum, { ms }) => sum + ms, setup.ms),
    reached: [...new Set([setup, ...tests].flatMap(({ reached }) => reached))],
  };
}
