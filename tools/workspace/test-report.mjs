/** What `npm test` prints: a line for each target as it ends, the output of those that fail, and the totals. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { describeTotals, totalsIn } from './totals.mjs';

const silenceMsMax = 30_000;

export class TestReport {
  #directory;
  #print;
  #ended = new Map();
  #beganAt = performance.now();
  #printedAt = this.#beganAt;

  /** @param {string} directory where `measure.mjs` keeps its records */
  constructor(directory, print = console.log) {
    this.#directory = directory;
    this.#print = (text) => {
      this.#printedAt = performance.now();
      print(text);
    };
    /** The file for the output of Nx. */
    this.log = join(directory, 'nx.log');
  }

  showProgress() {
    for (const [task, totals] of totalsIn(readFileSync(this.log, 'utf8'))) {
      if (this.#ended.has(task)) continue;
      const file = join(this.#directory, encodeURIComponent(task));
      const record = existsSync(`${file}.json`) ? JSON.parse(readFileSync(`${file}.json`, 'utf8')) : {};
      const result = { task, ...totals, ...record };
      this.#ended.set(task, result);
      this.#print(row(totals.failed > 0 ? 'FAIL' : 'ok', result));
      if (record.failure === undefined) continue;
      // The end of the report has only an excerpt.
      const lines = linesOf(`${file}.out`).filter((line) => !/^\s*✓/.test(line));
      if (lines.some((line) => !record.failure.includes(line))) this.#print(lines.join('\n'));
    }
    if (performance.now() - this.#printedAt > silenceMsMax)
      this.#print(`…     running: ${this.#unfinished().join(', ') || 'Nx'}`);
  }

  /**
   * @param {boolean} hasNxPassed
   * @param {readonly string[]} expected the targets that must have a result
   * @returns {boolean} whether all is well
   */
  finish(hasNxPassed, expected) {
    this.showProgress();
    const results = [...this.#ended.values()];
    const sum = (field) => results.reduce((total, result) => total + (result[field] ?? 0), 0);
    const seconds = (performance.now() - this.#beganAt) / 1_000;
    this.#print(row('', { task: 'all', seconds, cpuSeconds: sum('cpuSeconds') }));
    const output = linesOf(this.log);
    for (const line of new Set(output.filter((each) => each.startsWith('skipped: ')))) this.#print(line);

    for (const { task, failure } of results.filter((result) => result.failure))
      this.#print([`\n── what failed in ${task}`, ...failure, `Run it alone with: npx nx run ${task}`].join('\n'));
    const missing = expected.filter((target) => !results.some(({ task }) => task.endsWith(`:${target}`)));
    const isUnexplained = sum('failed') === 0 && (!hasNxPassed || missing.length > 0);
    if (isUnexplained || this.#unfinished().length > 0)
      this.#print(['\n── the last output of Nx', ...output.slice(-200)].join('\n'));
    if (missing.length > 0) this.#print(`\nWithout a result: ${missing.join(', ')}`);

    const failed = isUnexplained ? 1 : sum('failed');
    this.#print(`\n${describeTotals({ passed: sum('passed'), failed, skipped: sum('skipped') })}`);
    return failed === 0;
  }

  #unfinished() {
    return readdirSync(this.#directory)
      .filter((name) => name.endsWith('.out'))
      .map((name) => decodeURIComponent(name.slice(0, -'.out'.length)))
      .filter((task) => !this.#ended.has(task));
  }
}

function linesOf(file) {
  return stripVTControlCharacters(readFileSync(file, 'utf8')).trimEnd().split(/\r?\n/);
}

function row(outcome, { task, passed, failed, seconds, cpuSeconds }) {
  const tests = passed > 0 ? `${passed + failed} test${passed + failed === 1 ? ' ' : 's'}` : '';
  const time = seconds === undefined ? 'cached' : `${seconds.toFixed(1)} s`;
  const cpu = cpuSeconds ? `${cpuSeconds.toFixed(1)} s CPU` : '';
  return `${outcome.padEnd(5)} ${task.padEnd(24)} ${tests.padStart(10)} ${time.padStart(9)} ${cpu.padStart(13)}`.trimEnd();
}
