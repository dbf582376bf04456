/** The entry point of `netsim`: connects the process to the command line. */
import { isBrokenPipe } from '@engram/kernel/internal/node';
import { runCli } from './cli/program.js';

// A closed pipe is not an error: a reader such as `head` closes it early.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (isBrokenPipe(error)) process.exit(0);
    throw error;
  });
}

const code = await runCli(process.argv.slice(2), {
  stdout: process.stdout,
  stderr: process.stderr,
  now: () => performance.now(),
  script: process.argv[1] as string,
  execArgv: process.execArgv,
});
if (code !== undefined) process.exitCode = code;
