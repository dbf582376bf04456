/**
 * Stryker's test runner for this repository. Stryker's own runner for Vitest starts a worker and loads every module again for
 * each mutant, which takes a hundred times as long as a short test. This one keeps the modules, switches the mutant, and runs
 * the shortest tests that reach it with Vitest's task runner. It relies on modules keeping no state, as `isolate: false` does.
 */
import { globSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { quickTitles } from '../skipped-reporter.ts';
import { isSampled } from './sample.mjs';

/** What instrumented code reads and writes. */
const stryker = (globalThis.__stryker__ ??= {});

/** A test that times out on a busy machine would count as having noticed its mutant. */
const stretched = (ms) => ms * Math.max(1, loadavg()[0] / availableParallelism());

class ShortTests {
  static inject = ['options'];
  #options;
  #vitest;
  #imports = 0;

  constructor({ shortTests }) {
    this.#options = shortTests;
  }

  capabilities() {
    return { reloadEnvironment: true };
  }

  async init() {
    // `expect` and `vi` look for the state of a Vitest worker.
    globalThis.__vitest_worker__ = {
      config: { expect: { poll: { timeout: 5_000 } }, fakeTimers: {} },
      providedContext: {},
    };
    this.#vitest = { ...(await import('@vitest/runner')), ...(await import('@vitest/runner/utils')) };
    await import(pathToFileURL('test-tier.ts'));
    // A mutant can make work fail after its test has ended.
    for (const event of ['uncaughtException', 'unhandledRejection'])
      process.removeAllListeners(event).on(event, () => {});
  }

  /** Leaves out the tests that fail here, such as those with snapshots. The id of a test carries its time. */
  async dryRun() {
    // `exclude` is not asked about the files of every pattern.
    const found = globSync(this.#options.specs, { exclude: (path) => path.includes('node_modules') });
    const files = found.filter((file) => !file.includes('.slow.'));
    const coverage = (stryker.mutantCoverage ??= { static: {}, perTest: {} });
    const [tests, perTest] = [[], {}];
    for (const file of files) {
      for (const { id, name, result, ms } of await this.#run(file, stretched(30_000))) {
        if (result?.state !== 'pass') continue;
        const test = { id: JSON.stringify([ms, file, id]), name, status: 0, timeSpentMs: ms };
        tests.push(test);
        perTest[test.id] = coverage.perTest[id] ?? {};
      }
    }
    return { status: 'complete', tests, mutantCoverage: { static: {}, perTest } };
  }

  async mutantRun({ activeMutant, testFilter = [], hitLimit }) {
    if (!isSampled(activeMutant, this.#options)) return { status: 'survived', nrOfTests: 0 };
    const chosen = [];
    let leftMs = this.#options.testsMs;
    for (const [ms, file, id] of testFilter.map((text) => JSON.parse(text)).sort(([a], [b]) => a - b))
      if ((leftMs -= ms) >= 0) chosen.push({ ms, file, id });
    Object.assign(stryker, { activeMutant: activeMutant.id, hitCount: 0, hitLimit });
    try {
      for (const [file, tests] of Map.groupBy(chosen, ({ file }) => file)) {
        const timeoutMs = 2_000 + stretched(4 * tests.at(-1).ms);
        const ran = await this.#run(file, timeoutMs, new Set(tests.map(({ id }) => id)));
        const failed = ran.find(({ result }) => result?.state === 'fail');
        const failureMessage = `${failed?.name}: ${failed?.result.errors?.[0]?.message}`;
        if (failed) return { status: 'killed', killedBy: [], failureMessage, nrOfTests: ran.length };
      }
      return { status: 'survived', nrOfTests: chosen.length };
    } finally {
      stryker.activeMutant = undefined;
    }
  }

  /** Runs the tests of a file, or those with the given ids up to the first failure. Times are CPU time, unless a test waits. */
  async #run(file, timeoutMs, ids) {
    const { startTests, getTests } = this.#vitest;
    const worker = globalThis.__vitest_worker__;
    let [hasFailed, began] = [false, undefined];
    const [collected] = await startTests([resolve(file)], {
      config: {
        root: process.cwd(),
        setupFiles: [],
        sequence: {},
        maxConcurrency: 1,
        testTimeout: timeoutMs,
        hookTimeout: timeoutMs,
        tags: [],
        testNamePattern: quickTitles,
      },
      importFile: (path) => import(`${pathToFileURL(path)}?${this.#imports++}`),
      onCollected: ([task]) => {
        for (const test of getTests(task)) if (ids && !ids.has(test.id)) test.mode = 'skip';
      },
      onBeforeRunTask: (test) => {
        if (hasFailed) test.mode = 'skip';
        worker.current = test;
        stryker.currentTestId = ids ? undefined : test.id;
        began = { cpu: process.cpuUsage(), loop: performance.eventLoopUtilization() };
      },
      onAfterRunTask: (test) => {
        const { user, system } = process.cpuUsage(began.cpu);
        test.ms = (user + system) / 1000 + performance.eventLoopUtilization(began.loop).idle;
        stryker.currentTestId = undefined;
        hasFailed ||= ids !== undefined && test.result.state === 'fail';
      },
    });
    return getTests(collected);
  }
}

export const strykerPlugins = [{ kind: 'TestRunner', name: 'short-tests', injectableClass: ShortTests }];
