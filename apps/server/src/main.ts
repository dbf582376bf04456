/** Entry point of the `engram` command: connects the command line to the process. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Log } from '@engram/kernel';
import { ignoreErrorsOfStderr, ResultOutput, stopBlocking, stopSignals } from '@engram/kernel/internal/node';
import { fileURLToPath } from 'node:url';
import { exitCodes, Interrupted, runCli, type Cli } from '@engram/cli/commands';
import { boundYoungGeneration, keepHeapSteady, lowerPriorityOfV8Threads } from '@engram/cli/v8';

export { withDefaultFlags } from '@engram/cli/v8';

ignoreErrorsOfStderr();
const stdout = new ResultOutput(process.stdout);

const logOfNode = Promise.withResolvers<Log>();

/** For the launcher, which has no log. A command without a node stays silent. */
export function logFallback(line: string | undefined): void {
  if (line !== undefined) void logOfNode.promise.then((log) => log.info({ node_js: process.version }, line));
}

const startServer: Cli['startServer'] = async (loaded, log) => {
  // Most commands need no node, and loading one takes a second.
  const server = await import('./server.js');
  logOfNode.resolve(log);
  return server.startServer(loaded, log, {
    onOpening(ram) {
      boundYoungGeneration(ram, log);
      if (argv[0] === 'start') lowerPriorityOfV8Threads(ram.limitBytes, log);
    },
    onServing: (ram) => argv[0] === 'start' && keepHeapSteady(argv, ram, log),
  });
};

function workingDirectory(): string | undefined {
  try {
    return process.cwd();
  } catch {
    return undefined;
  }
}

const interruption = new AbortController();
const cli: Cli = {
  stdin: process.stdin,
  stdout,
  stderr: process.stderr,
  env: process.env,
  directory: workingDirectory(),
  // Found from both `src/` and `dist/`.
  programFile: fileURLToPath(new URL('../bin/engram.js', import.meta.url)),
  startServer,
  now: () => performance.now(),
  pause: (ms, signal) =>
    pause(ms, undefined, signal === undefined ? {} : { signal }).then(
      () => undefined,
      () => undefined,
    ),
  interrupted: interruption.signal,
};

const argv = process.argv.slice(2);
// A node must not wait for a terminal that is paused, with its banner or a warning of Node.js.
if (argv[0] === 'start') [process.stdout, process.stderr].forEach(stopBlocking);
// `engram start` handles signals itself. Every other command aborts on the first SIGINT and exits at once on the
// second.
if (argv[0] !== 'start') {
  // Clients end `engram mcp` with SIGTERM, and it may run the node of others. `engram bench` has memories to forget.
  for (const signal of argv[0] === 'mcp' || argv[0] === 'bench' ? stopSignals() : ['SIGINT'])
    process.once(signal, () => {
      interruption.abort(new Interrupted());
      process.once(signal, () => process.exit(exitCodes.interrupted));
    });
}

/** The bundle is a script, which cannot wait at its top level. */
export const finished: Promise<void> = run();

async function run(): Promise<void> {
  process.exitCode = await runCli(argv, cli, process);
  // A stopped node has closed everything. A handle that was left open, or a node that is still starting, must not keep the
  // process alive.
  if (argv[0] === 'start' || argv[0] === 'mcp' || argv[0] === 'remind') {
    // Output to a pipe or a terminal may still be queued.
    const queued = [process.stdout, process.stderr].filter((stream) => stream.writableLength > 0);
    await Promise.race([
      Promise.all(queued.map((stream) => new Promise((done) => stream.write('', done)))),
      pause(2_000),
    ]);
    process.exit();
  }
  await stdout.flushed();
  if (stdout.failure === undefined) return;
  process.stderr.write(`error: standard output is incomplete: ${stdout.failure.message}\n`);
  process.exitCode = exitCodes.failed;
}
