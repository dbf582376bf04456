/**
 * `npm run cookbook`: performs on three nodes what an operator of a new cluster tries first. Each command is shown as
 * it would be typed, executed, and its answer checked. Exits with 1 if an answer was not as expected, and then keeps
 * data and logs. The nodes are processes of the build if it is up to date, otherwise of the sources; containers with
 * `--compose`; or pods with `--kubernetes CONTEXT`. `--busy` allows five times the time for everything, because
 * slowness proves nothing on a busy machine.
 */
import { parseArgs } from 'node:util';
import { complaintAboutBuild } from '../../bench/build-check.js';
import { CommandRunner } from './command-runner.js';
import { compose } from './compose.js';
import { kubernetes } from './kubernetes.js';
import { processes } from './processes.js';
import { scenarios, start } from './scenarios.js';
import { Script } from './script.js';

const values = options();
const from = complaintAboutBuild(['apps/server']) === undefined ? 'build' : 'source';
const script = new Script();
const operator = new CommandRunner(script, from, values.busy ? 5 : 1);
const nodes =
  values.kubernetes !== undefined
    ? await kubernetes(script, values.kubernetes)
    : values.compose
      ? compose(script)
      : await processes(script, from);
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => void nodes.end({ keep: false }).finally(() => process.exit(1)));
}

const began = performance.now();
for (const scenario of [start, ...scenarios]) {
  script.heading(scenario.title);
  await scenario.run(operator, nodes).catch((error: unknown) => fail(`${scenario.title}: goes through`, error));
  // A failure does not prevent the next scenario, if there is a cluster. Otherwise the ports may be those of another one.
  if (scenario === start && script.failures.length > 0) break;
}
const kept = await nodes.end({ keep: script.failures.length > 0 }).catch((error: unknown) => fail('all end', error));
await operator.close();
process.exitCode = script.summary();
console.log(`${((performance.now() - began) / 1_000).toFixed(1)} s, with the command line of the ${from}`);
if (kept !== undefined) console.log(`data and logs are kept in ${kept}`);

function fail(what: string, error: unknown): undefined {
  script.expect(what, false, error instanceof Error ? error.stack : error);
  return undefined;
}

function options(): { busy: boolean; compose: boolean; kubernetes?: string } {
  try {
    const { values } = parseArgs({
      options: {
        busy: { type: 'boolean', default: false },
        compose: { type: 'boolean', default: false },
        kubernetes: { type: 'string' },
      },
    });
    if (values.compose && values.kubernetes !== undefined) throw new Error('The nodes run in one place.');
    if (values.kubernetes === '') throw new Error('--kubernetes needs the name of a context of kubectl.');
    return values;
  } catch (error) {
    console.error(
      `${(error as Error).message}\nUsage: npm run cookbook -- [--compose | --kubernetes CONTEXT] [--busy]`,
    );
    process.exit(2);
  }
}
