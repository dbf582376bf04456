/**
 * The process that runs tests under mutants. Vitest would start a worker and load every module again for each run, which takes a
 * hundred times as long as a short test. This keeps the modules, sets the mutants' switches, and calls Vitest's task runner.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { quickTitles } from '../skipped-reporter.ts';

// `expect` and `vi` look for the state of a Vitest worker.
const worker = {
  config: { expect: { poll: { timeout: 5_000 } }, fakeTimers: {} },
  providedContext: {},
  metaEnv: process.env,
  ctx: {},
  environment: {},
  onCleanup() {},
};
globalThis.__vitest_worker__ = worker;
// A checkout of 0.6.0 or earlier, which `--against` may name, has this file at its top level.
const tierFile = ['./tools/testing/test-tier.ts', './test-tier.ts'].find((file) => existsSync(file));
// These must be the instances that the sandbox's tests import.
const entry = resolve(`runner-${process.pid}.mjs`);
writeFileSync(
  entry,
  `export { collectTests, startTests } from '@vitest/runner';
   export { getTasks, getTests } from '@vitest/runner/utils';
   export { TestRunner, vi } from 'vitest';
   export { VitestSnapshotEnvironment } from 'vitest/runtime';
   import '${tierFile}';`,
);
const { collectTests, startTests, getTasks, getTests, vi, TestRunner, VitestSnapshotEnvironment } = await import(
  pathToFileURL(entry)
);
const { snapshotClient } = new TestRunner({ experimental: {} });
class SnapshotFiles extends VitestSnapshotEnvironment {
  resolvePath = async (file) => resolve(file, '../__snapshots__', `${basename(file)}.snap`);
}
const snapshotOptions = { updateSnapshot: 'none', snapshotEnvironment: new SnapshotFiles() };
process.setSourceMapsEnabled(false);

// Tests replace both.
const [now, send] = [performance.now.bind(performance), process.send.bind(process)];
const [isActive, isReached] = [0, 1].map(() => new Uint8Array(Number(process.argv[2])));
const loaded = new Set();
let [imports, hits, deadline, unhandled] = [0, 0, Infinity, undefined];

globalThis.isMutantActive = (mutant) => {
  isReached[mutant] = 1;
  if (isActive[mutant] === 0) return false;
  if (++hits % 1024 === 0 && now() > deadline) throw new Error('A loop does not end.');
  return true;
};
for (const event of ['uncaughtException', 'unhandledRejection'])
  process.on(event, (error) => (unhandled ??= `${event}: ${error?.message}`));
process.on('disconnect', () => process.exit());
process.on('message', async (request) => {
  // Modules must load while no mutant is active, or they would keep its effects.
  if (!loaded.has(request.file)) await collectTests([resolve(request.file)], taskRunner(request));
  loaded.add(request.file);
  isReached.fill(0);
  await new Promise((sent) => send({ mutate: 'started' }, sent));
  const result = await (request.active === undefined ? survey(request) : run(request));
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs().unstubAllGlobals();
  send({ mutate: 'ended', result, rss: process.memoryUsage.rss() });
});
send({ mutate: 'ready' });

/** Runs all quick tests of a file without mutants. Times are CPU time, unless a test waits. */
async function survey(request) {
  const elapsed = () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000 + performance.eventLoopUtilization().idle;
  };
  let last = elapsed();
  const addTo = (part) => {
    for (let at = isReached.indexOf(1); at >= 0; at = isReached.indexOf(1, at + 1)) part.reached.push(at);
    isReached.fill(0);
    part.ms += -last + (last = elapsed());
    return part;
  };
  const [setup, parts] = [{ ms: 0, reached: [] }, new Map()];
  const [file] = await startTests([resolve(request.file)], {
    ...taskRunner(request),
    onBeforeRunTask: (test) => void ((worker.current = test), addTo(setup)),
    onAfterRunTask: (test) => void parts.set(test, addTo({ id: test.id, ms: 0, reached: [] })),
  });
  const passed = getTests(file).filter(({ result }) => result?.state === 'pass');
  return { setup: addTo(setup), tests: passed.map((test) => parts.get(test)), failures: failuresIn(file) };
}

/** Runs the tests with the given ids, up to the first failure. */
async function run(request) {
  const { ids, active, timeoutMs } = request;
  let testId;
  for (const mutant of active) isActive[mutant] = 1;
  [deadline, unhandled] = [now() + timeoutMs, undefined];
  const [file] = await startTests([resolve(request.file)], {
    ...taskRunner(request),
    onCollected: ([task]) => {
      for (const each of getTasks(task))
        if (!getTests(each).some(({ id }) => ids.includes(id)) && each !== task) each.mode = 'skip';
    },
    onBeforeRunTask: (test) => {
      if (testId !== undefined) test.mode = 'skip';
      worker.current = test;
    },
    onAfterRunTask: (test) => {
      if (test.result.state === 'fail') testId ??= test.id;
    },
  });
  isActive.fill(0);
  return {
    failure: failuresIn(file)[0] ?? unhandled,
    testId,
    reached: active.filter((mutant) => isReached[mutant] === 1),
  };
}

/** Includes a file that does not load, and a hook that fails. */
function failuresIn(file) {
  return getTasks(file)
    .filter(({ result }) => result?.state === 'fail' && result.errors?.length > 0)
    .map(({ name, result }) => `${name}: ${String(result.errors[0].message).split('\n')[0].slice(0, 200)}`);
}

function taskRunner({ timeoutMs }) {
  return {
    config: {
      root: process.cwd(),
      setupFiles: [],
      sequence: { hooks: 'stack' },
      maxConcurrency: 1,
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      passWithNoTests: true,
      tags: [],
      testNamePattern: quickTitles,
    },
    onBeforeRunFiles: ([{ filepath }]) => {
      snapshotClient.clear();
      return snapshotClient.setup(filepath, snapshotOptions);
    },
    importFile: (path) => import(`${pathToFileURL(path)}?${imports++}`),
  };
}
