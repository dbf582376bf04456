import { localShell, quoteCommand, stopSignals, type Shell, type StopSignal } from '@engram/kernel/internal/node';
import { Option, type Command } from 'commander';
import type { Logger } from 'pino';
import type { Flags, LoadedConfig } from '../../config/index.js';
import { coloured, exitCodes, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { readDuration } from '../connection/remote.js';
import { withStartFlags } from './start-flags.js';
import type { RunningServer, StartServer } from './started-server.js';

interface StartOptions extends Flags {
  readonly config?: string;
  readonly stopWhenIdle?: number;
}

/** The part of the process that `start` uses: signals, uncaught errors and the exit. */
export interface Host {
  on(event: StopSignal, listener: () => void): unknown;
  off(event: StopSignal, listener: () => void): unknown;
  on(event: 'uncaughtException' | 'unhandledRejection', listener: (error: unknown) => void): unknown;
  off(event: 'uncaughtException' | 'unhandledRejection', listener: (error: unknown) => void): unknown;
  exit(code: number): void;
}

/** A terminal and a parent process may both forward the same Ctrl-C. Only a later signal counts as a second request. */
const sameRequestMs = 250;

export function startCommand(program: Command, cli: Cli, exit: (code: number) => void, host: Host): void {
  withStartFlags(program.command('start'))
    .description('start a node')
    .addOption(
      new Option(
        '--stop-when-idle <duration>',
        'stop when nobody has called the node over HTTP for this long',
      ).argParser(readDuration),
    )
    .action(async (options: StartOptions) => {
      const { config, stopWhenIdle, ...flags } = options;
      const { loadOnThisMachine } = await import('../../config/index.js');
      const loaded = await loadOnThisMachine({ file: config, env: cli.env, flags });
      const { createLog } = await import('./log.js');
      const log = await createLog(loaded.config.log, {
        onTerminal: cli.stderr.isTTY === true,
        colours: coloured(cli.stderr, cli.env),
      });
      exit(await runServer(cli, host, loaded, log, cli.startServer, stopWhenIdle));
    });
}

/**
 * Runs a node until it stops. The first signal requests a graceful stop, a second one ends the process at once.
 *
 * @returns the exit code: 0 after a graceful stop, 1 after a failure or a stop that was cut short
 */
export async function runServer(
  cli: Cli,
  host: Host,
  loaded: LoadedConfig,
  log: Logger,
  startServer: StartServer,
  stopWhenIdleMs = Infinity,
): Promise<number> {
  for (const { key, message } of loaded.warnings) log.warn({ key }, message);
  let server: RunningServer | undefined;
  let idle: NodeJS.Timeout | undefined;
  let stoppingSince: number | undefined;
  let stopAsked = (): void => undefined;
  const stopping = new Promise<number>((resolve) => (stopAsked = () => resolve(cli.now())));

  const crash = (error: unknown): void => {
    log.fatal({ err: error }, 'a bug in engram stopped the node; what was acknowledged is in the log on disk');
    host.exit(exitCodes.failed);
  };
  const stop = (signal: StopSignal): void => {
    if (stoppingSince !== undefined) {
      if (cli.now() - stoppingSince < sameRequestMs) return;
      log.error({ signal }, 'second stop signal: exiting immediately; the next start recovers from the log');
      host.exit(exitCodes.failed);
      return;
    }
    stoppingSince = cli.now();
    stopAsked();
    if (server === undefined) host.exit(exitCodes.failed);
    else server.close(signal).catch((error: unknown) => log.error({ err: error }, 'the shutdown was not clean'));
  };
  const listeners = new Map(stopSignals().map((signal) => [signal, () => stop(signal)] as const));
  for (const [signal, listener] of listeners) host.on(signal, listener);
  host.on('uncaughtException', crash);
  host.on('unhandledRejection', crash);
  try {
    server = await startServer(loaded, log);
    print(cli.stdout, renderBanner(server, localShell(), cli.programFile));
    const started = server;
    let stoppingIdle: Promise<void> | undefined;
    // Such a node may never run until a purge is due. It goes on serving meanwhile, and stays if it is called.
    const stopIfIdle = async (): Promise<void> => {
      if (started.idleMs() >= stopWhenIdleMs) await started.purgeIfOwed?.();
      if (started.idleMs() >= stopWhenIdleMs) await started.close('nobody calls');
    };
    idle = setInterval(
      () => {
        stoppingIdle ??= stopIfIdle()
          .catch(crash)
          .finally(() => (stoppingIdle = undefined));
      },
      Math.min(stopWhenIdleMs / 4, 60_000),
    );
    const { shutdown_delay_ms: delayMs, shutdown_timeout_ms: timeoutMs } = loaded.config.server;
    return await closedInTime(cli, server, delayMs + timeoutMs, stopping, log);
  } finally {
    clearInterval(idle);
    for (const [signal, listener] of listeners) host.off(signal, listener);
    host.off('uncaughtException', crash);
    host.off('unhandledRejection', crash);
  }
}

/** Waits until the node has stopped. After a stop was requested, waits at most for the configured time. */
async function closedInTime(
  cli: Cli,
  server: RunningServer,
  graceMs: number,
  stopping: Promise<number>,
  log: Logger,
): Promise<number> {
  const down = new AbortController();
  const closed = server.closed
    .then(
      () => exitCodes.ok,
      (error: unknown) => {
        log.error({ err: error }, 'the shutdown was not clean');
        return exitCodes.failed;
      },
    )
    .finally(() => down.abort());
  const overdue = (async (): Promise<number> => {
    const since = await stopping;
    while (!down.signal.aborted) {
      if (cli.now() - since > graceMs + 1_000) {
        log.error({ graceMs }, 'did not stop in time: exiting; the next start recovers from the log');
        return exitCodes.failed;
      }
      await cli.pause(250, down.signal);
    }
    return closed;
  })();
  return Promise.race([closed, overdue]);
}

/** The addresses and commands that a user needs first, ready to be copied. */
export function renderBanner(
  { version, nodeId, httpAddress, grpcAddress, swimAddress, dataDirectory, isHttps, wantsKeys }: RunningServer,
  shell: Shell = localShell(),
  programFile = 'engram',
): string {
  const url = `${isHttps ? 'https' : 'http'}://${reachable(httpAddress)}`;
  const engram = ownCommand(shell, programFile);
  const words = (...all: string[]): string => quoteCommand(all, shell);
  // On this machine, the data directory stands for the address and the key.
  const elsewhere = wantsKeys
    ? ` ${words('--data-dir', dataDirectory)}`
    : httpAddress === '127.0.0.1:7432'
      ? ''
      : ` --url ${url}`;
  // Other users of the machine can read the arguments of curl, so no key may be among them. The shells of Windows
  // agree on no way to pass JSON to it.
  const first =
    wantsKeys || shell !== 'sh'
      ? [
          ...(wantsKeys
            ? [`  key     ${engram} keys create --name me --role writer ${words('--space', '*')}${elsewhere}`]
            : []),
          `  store   ${engram} ${words('store', 'The first thing I remember')}${elsewhere}`,
          `  recall  ${engram} ${words('recall', 'first thing')}${elsewhere}`,
        ]
      : [
          `  store   curl -s ${url}/api/v1/memory -H 'content-type: application/json' -d '{"content":"The first thing I remember"}'`,
          `  recall  curl -s '${url}/api/v1/recall?q=first+thing'`,
        ];
  return [
    '',
    `  engram ${version}`,
    '',
    `  node   ${nodeId}`,
    `  HTTP   ${url}  (documentation at ${url}/docs)`,
    `  gRPC   ${reachable(grpcAddress)}`,
    ...(swimAddress === undefined ? [] : [`  swim   ${swimAddress}  (name it as a --seed of the next node)`]),
    `  data   ${dataDirectory}`,
    '',
    ...first,
    `  status  ${engram} status${elsewhere}`,
    '',
  ].join('\n');
}

/**
 * The command that started this program. A clone that was not built has only the npm script. Under npx the file is named,
 * because npx would fetch and run a stranger's package named `engram` wherever this one is not installed.
 */
function ownCommand(shell: Shell, programFile: string): string {
  // For `npm`, PowerShell runs npm.ps1 and drops the `--`, so npm would take the options for its own.
  if (import.meta.url.endsWith('.ts')) return `${shell === 'sh' ? 'npm' : 'npm.cmd'} run --silent engram --`;
  return process.env['npm_command'] === 'exec' ? `node "${programFile}"` : 'engram';
}

/** Replaces a wildcard address, which cannot be called, with loopback. */
function reachable(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
