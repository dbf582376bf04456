/** The result of one seed. */
export interface SweptRun {
  readonly scenario: string;
  readonly seed: number;
  /** The command that repeats the run. */
  readonly again: string;
  readonly hash: string;
  readonly violations: readonly string[];
  /** Why the run proves nothing, if too little happened in it. */
  readonly voidBecause: readonly string[];
  /** How often things happened. */
  readonly facts?: Readonly<Record<string, number>> | undefined;
  /** The end of the transcript. */
  readonly lines?: readonly string[] | undefined;
}

/** Number of failed or void runs that are listed with their violations; of the others only the command is listed. */
const listedMax = 20;

const verdictOf = ({ violations, voidBecause }: SweptRun) =>
  violations.length > 0 ? 'failed' : voidBecause.length > 0 ? 'void' : 'passed';

/** Adds up the runs of many seeds, in any order, and prints the result. */
export class Sweep {
  readonly notPassed: SweptRun[] = [];
  readonly #tallies = new Map<string, { passed: number; failed: number; void: number; facts: Map<string, number> }>();
  readonly #print: (line: string) => void;
  readonly #isVerbose: boolean;
  #runs = 0;

  /** @param isVerbose Whether each run is printed with its trace hash and its facts. */
  constructor(scenarios: readonly string[], print: (line: string) => void, isVerbose = false) {
    for (const name of scenarios) this.#tallies.set(name, { passed: 0, failed: 0, void: 0, facts: new Map() });
    this.#print = print;
    this.#isVerbose = isVerbose;
  }

  add(run: SweptRun): void {
    const { scenario, seed, hash, facts = {} } = run;
    const tally = this.#tallies.get(scenario)!;
    const verdict = verdictOf(run);
    this.#runs++;
    tally[verdict]++;
    for (const [fact, count] of Object.entries(facts)) tally.facts.set(fact, (tally.facts.get(fact) ?? 0) + count);
    if (verdict !== 'passed') this.notPassed.push(run);
    if (this.#isVerbose) this.#print(`${seed} ${hash} ${scenario} ${verdict} ${JSON.stringify(facts)}`);
  }

  /**
   * @param linesOf Further lines about a scenario.
   * @returns The exit code: 1 if a run failed, otherwise 2 if one was void.
   */
  finish(wallMs: number, linesOf: (scenario: string) => readonly string[] = () => []): number {
    const print = this.#print;
    for (const [name, tally] of this.#tallies) {
      print(`${name}: ${tally.passed} passed, ${tally.failed} failed, ${tally.void} void`);
      const facts = [...tally.facts].map(([fact, count]) => `${fact} ${count}`).sort();
      for (const line of [...(facts.length > 0 ? [`  ${facts.join(' · ')}`] : []), ...linesOf(name)]) print(line);
    }
    const ordered = this.notPassed.toSorted((a, b) => a.scenario.localeCompare(b.scenario) || a.seed - b.seed);
    for (const [index, run] of ordered.entries()) {
      const title = `${verdictOf(run).toUpperCase()}  ${run.again}`;
      const why = [...(run.lines ?? []), ...run.violations.slice(0, 6), ...run.voidBecause];
      print(index < listedMax ? ['', title, ...why.map((line) => `  ${line}`)].join('\n') : title);
    }
    const took = `${this.#runs} runs in ${(wallMs / 1_000).toFixed(1)} s`;
    // Zero violations in n runs mean a rate below 3/n, with 95 % confidence.
    const passed = `PASSED: ${took}, no violation, so fewer than ${(3 / this.#runs).toPrecision(2)} per run (95 %)`;
    print(`\n${ordered.length === 0 ? passed : `${ordered.length} of ${took} did not pass`}`);
    return ordered.some(({ violations }) => violations.length > 0) ? 1 : ordered.length > 0 ? 2 : 0;
  }
}
