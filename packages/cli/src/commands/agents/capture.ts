import { mkdir, open, readFile, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expandHome } from '@engram/kernel/internal/node';
import type { Command } from 'commander';
import { exitCodes, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { cacheDirectory, homeOf, userDirectory } from '@engram/terminal/home-paths';
import { UsageError } from '@engram/common/usage-error';
import { readHookInput } from '@engram/agents/hooks/hook-input';
import { nothingToStore } from '@engram/import/options';

interface CaptureOptions extends Pick<RemoteOptions, 'url' | 'apiKeyFile' | 'ca' | 'dataDir'> {
  readonly space?: string;
  readonly keepSecrets?: boolean;
}

/** The client waits this long at most before it exits. */
const waitMs = 5_000;

export function captureCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  program
    .command('capture')
    .description('import the conversation that has ended; Claude Code names it on standard input')
    .option('--url <url>', 'node to use (default: ENGRAM_URL, or the node of the data directory)')
    .option('--api-key-file <file>', 'file with the key to send (default: the key in ENGRAM_KEY, or none)')
    .option('--ca <file>', 'authority that issued its certificate (default: ENGRAM_CA)')
    .option('--data-dir <dir>', 'data directory of the node to use (default: the per-user data directory)')
    .option('--space <space>', 'where to store it (default: default)')
    .option('--keep-secrets', 'store passwords and tokens, instead of masking them')
    .addHelpText('after', '\n`engram setup claude-code --capture` lets Claude Code run this when a conversation ends.')
    .action(async (options: CaptureOptions) => exit(await capture(cli, options)));
}

/** The import is a process of its own, which goes on when the client ends its hooks or the terminal closes. */
async function capture(cli: Cli, options: CaptureOptions): Promise<number> {
  const { transcript } = 'isTTY' in cli.stdin && cli.stdin.isTTY === true ? {} : await readHookInput(cli);
  if (transcript === undefined)
    throw new UsageError(
      'standard input has no JSON object with a transcript_path',
      'A hook runs this command. To store a transcript yourself, use `engram import FILE`.',
    );
  const file = resolve(expandHome(transcript, homeOf(cli.env)));
  // A conversation without a prompt leaves no file.
  if (!(await stat(file).catch(() => undefined))?.size) return exitCodes.ok;
  const { spawn } = await import('node:child_process');
  await mkdir(cacheDirectory(cli.env), { recursive: true });
  const logFile = join(cacheDirectory(cli.env), 'capture.log');
  const log = await open(logFile, 'w', 0o600);
  const args = [cli.programFile, 'import', file, '--from', 'transcript', ...importOptions(cli, options)];
  const child = spawn(process.execPath, args, {
    env: cli.env,
    detached: true,
    windowsHide: true,
    stdio: ['ignore', log.fd, log.fd],
  });
  const ended = new Promise<number | null>((settle, fail) => child.once('exit', settle).once('error', fail));
  const status = await Promise.race([ended, pause(waitMs, exitCodes.ok, { ref: false })]).finally(() => log.close());
  child.unref();
  if (status === exitCodes.ok) return exitCodes.ok;
  const report = await readFile(logFile, 'utf8');
  // A conversation may end before its first request.
  if (report.includes(`: ${nothingToStore}: `)) return exitCodes.ok;
  if (report === '')
    print(
      cli.stderr,
      `the conversation in ${file} may not be stored in full, and ${logFile} does not say why; if the disk is full, make room and run \`engram import\` with that conversation`,
    );
  else print(cli.stderr, `the conversation in ${file} was not stored in full:\n${report}`);
  return exitCodes.failed;
}

/** The node is that of `engram mcp` with the same options. */
function importOptions({ env }: Cli, { url = env['ENGRAM_URL'] || undefined, ...options }: CaptureOptions): string[] {
  const { apiKeyFile, ca, dataDir = userDirectory(env), space, keepSecrets } = options;
  const values = { ...(url === undefined ? { 'data-dir': dataDir } : { url }), 'api-key-file': apiKeyFile, ca, space };
  return [
    ...Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`)),
    ...(keepSecrets === true ? ['--keep-secrets'] : []),
  ];
}
