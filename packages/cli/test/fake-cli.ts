/** A command line environment for tests, which records the output. */
import { EventEmitter } from 'node:events';
import { Interrupted } from '@engram/terminal';
import type { Cli } from '../src/commands/cli.js';
import { projectsCommand } from '../src/commands/agents/projects.js';
import { remindCommand } from '../src/commands/agents/remind.js';
import { backupCommand } from '../src/commands/backups/backup.js';
import { importCommand } from '../src/commands/import/import.js';
import { conflictsCommand } from '../src/commands/memories/conflicts.js';
import { exportCommand } from '../src/commands/memories/export.js';
import { forgetCommand } from '../src/commands/memories/forget.js';
import { spacesCommand } from '../src/commands/memories/spaces.js';
import { runCli } from '../src/commands/program.js';
import { emptyProgram, runProgram } from '../src/commands/run-program.js';
import { keyringCommand } from '../src/commands/security/keyring.js';
import { capacityCommand } from '../src/commands/server/capacity.js';
import type { Host } from '../src/commands/server/start.js';

export interface FakeCli extends Cli {
  readonly printed: { out: string; err: string };
  /** The durations passed to `pause`, which never waits. */
  readonly pauses: number[];
  /** Simulates Ctrl-C. */
  interrupt(): void;
  /** Advances `now`. */
  advance(ms: number): void;
}

export interface FakeCliOptions {
  readonly stdin?: string | AsyncIterable<Buffer | string>;
  readonly isTTY?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  readonly directory?: string;
  readonly programFile?: string;
  readonly startServer?: Cli['startServer'];
  /** Called by each pause with the number of previous pauses. */
  readonly onPause?: (before: number, cli: FakeCli) => unknown;
  /** Receives the environment before the command runs. */
  readonly onStart?: (cli: FakeCli) => void;
}

export function fakeCli({
  stdin = '',
  isTTY = false,
  env = {},
  directory,
  programFile = 'engram.js',
  startServer = noServer,
  onPause,
}: FakeCliOptions = {}): FakeCli {
  const printed = { out: '', err: '' };
  const interruption = new AbortController();
  let nowMs = 0;
  const cli: FakeCli = {
    stdin: typeof stdin === 'string' ? pieces(stdin) : stdin,
    stdout: { isTTY, columns: 100, write: (text) => ((printed.out += text), true), once: () => undefined },
    stderr: { isTTY, columns: 100, write: (text) => ((printed.err += text), true), once: () => undefined },
    env,
    directory,
    programFile,
    startServer,
    now: () => nowMs,
    pauses: [],
    firstRetryMs: 0,
    pause: async (ms) => {
      await onPause?.(cli.pauses.length, cli);
      cli.pauses.push(ms);
    },
    interrupted: interruption.signal,
    interrupt: () => interruption.abort(new Interrupted()),
    printed,
    advance: (ms) => void (nowMs += ms),
  };
  return cli;
}

/** A fake process that records the exit codes. */
export class FakeHost extends EventEmitter {
  readonly exits: number[] = [];

  exit(code: number): void {
    this.exits.push(code);
  }
}

export interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** To declare all commands costs as much as to run one, so the quick tier declares these frequent ones alone. */
const frequent = new Map(
  Object.entries({
    backup: backupCommand,
    capacity: capacityCommand,
    conflicts: conflictsCommand,
    export: exportCommand,
    forget: forgetCommand,
    import: importCommand,
    keyring: keyringCommand,
    projects: projectsCommand,
    remind: remindCommand,
    spaces: spacesCommand,
  }),
);

export async function run(argv: readonly string[], options: FakeCliOptions = {}): Promise<Ran> {
  const cli = fakeCli(options);
  options.onStart?.(cli);
  const declare = process.env['TEST_TIER'] === 'quick' && !argv.includes('--help') && frequent.get(argv[0] ?? '');
  const code = declare
    ? await runProgram(argv, cli, (expanded, exit) => {
        const program = emptyProgram(expanded);
        declare(program, expanded, exit);
        return program;
      })
    : await runCli(argv, cli, new FakeHost() as unknown as Host);
  return { code, ...cli.printed };
}

async function* pieces(text: string): AsyncGenerator<Buffer> {
  if (text !== '') yield Buffer.from(text);
}

async function noServer(): Promise<never> {
  throw new Error('This command starts a node: give it `startServer`, in a test of apps/server.');
}
