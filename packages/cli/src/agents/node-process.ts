import { spawn } from 'node:child_process';
import { open, readFile, stat, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { isDiskFull, isProcessRunning, removePath, retryWhileBusy } from '@engram/kernel/internal/node';
import { EngramError } from '@engram/client';
import { readLocalAccess } from '@engram/api/access/local-access';
import type { ModelNames } from '@engram/api/models/model-names';
import { fullDiskError, hasNoRoom, unlessDiskFull } from './full-disk.js';
import { merged, readNote, writeNote } from './noted-models.js';
import { ownCertificate } from './own-certificate.js';

/** What runs `engram`. */
export interface Program {
  /** Options of Node.js, and the script. */
  readonly args: readonly string[];
  /** Whether its installation has the package for models. That of another agent may have it. */
  readonly canRunModels: boolean;
  /** @default that of this process */
  readonly version?: string;
}

/** The program that runs in this process. */
export function thisProgram(): Program {
  const args = [...process.execArgv, process.argv[1]!];
  try {
    import.meta.resolve('@engram/embedder');
    return { args, canRunModels: true };
  } catch {
    return { args, canRunModels: false };
  }
}

export interface NodeProcessOptions {
  readonly dataDirectory: string;
  /** A role without a name has the model that an agent has named before. */
  readonly models: ModelNames;
  readonly program: Program;
}

/** The node ends when nobody has called it for this long. */
const idle = '60s';
/** A memory without a vector is better than a call that fails. */
const embedderWait = '10s';
const logBytesMax = 1_048_576;

/** Another agent may start the node if the one that began it has not managed to do so for this long. */
const turnMs = 30_000;
/** On a full disk, a turn does not name its process, which may have ended. It expires within the search of another agent. */
const unnamedTurnMs = 10_000;
const lookEveryMs = 50;

/**
 * Starts the node of a data directory as a process of its own, which outlives the agent that starts it. Resolves when the node is ready,
 * or when another process has the data directory or its turn to start; and with an error if the node has ended.
 *
 * Only the node can release the room that it keeps for a start, so a full disk must not stop anything before it.
 */
export async function runNode({
  dataDirectory,
  models: named,
  program,
}: NodeProcessOptions): Promise<EngramError | undefined> {
  const turn = join(dataDirectory, 'agents.starting');
  // Starting takes a second of processor time, so of many agents only one does it.
  if (!(await isMine(turn))) return undefined;
  try {
    const { cert, key } = await ownCertificate(dataDirectory);
    const noted = await readNote(dataDirectory, 'models');
    await writeNote(dataDirectory, 'models', merged(named, noted)).catch(unlessDiskFull);
    const models = merged(named, program.canRunModels ? noted : {});
    const path = join(dataDirectory, 'agents.log');
    const size = await stat(path).then(
      (found) => found.size,
      () => 0,
    );
    const log = await open(path, size > logBytesMax ? 'w' : 'a', 0o600).catch(unlessDiskFull);
    const before = (await log?.stat())?.size;
    // Settings for another node do not belong here.
    const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ENGRAM_')));
    const child = spawn(
      process.execPath,
      [...program.args, 'start', '--data-dir', resolve(dataDirectory), '--stop-when-idle', idle],
      {
        // Windows cannot rename or delete the working directory of a process, and that of an agent is a user's project.
        cwd: import.meta.dirname,
        detached: true,
        windowsHide: true,
        stdio: ['ignore', 'ignore', log?.fd ?? 'ignore'],
        env: {
          ...inherited,
          ...(await readNote(dataDirectory, 'settings')),
          ENGRAM_SERVER_HTTP_BIND: '127.0.0.1:0',
          ENGRAM_SERVER_GRPC_BIND: '127.0.0.1:0',
          ENGRAM_SERVER_AUTH_MODE: 'keys',
          ENGRAM_SERVER_TLS_CERT_FILE: resolve(cert),
          ENGRAM_SERVER_TLS_KEY_FILE: resolve(key),
          ENGRAM_LIMITS_CONNECTIONS: '1000',
          ENGRAM_LOG_LEVEL: 'warn',
          ENGRAM_MEMORY_EMBEDDER_WAIT_MS: embedderWait,
          ...(models.embedder && { ENGRAM_MEMORY_EMBEDDER: models.embedder }),
          ...(models.reranker && { ENGRAM_MEMORY_RERANKER: models.reranker }),
        },
      },
    );
    let hasEnded = false;
    child.once('exit', () => (hasEnded = true)).once('error', () => (hasEnded = true));
    child.unref();
    await log?.close();
    while (!hasEnded) {
      if ((await readLocalAccess(dataDirectory))?.pid === child.pid) return undefined;
      await pause(lookEveryMs);
    }
    if (child.exitCode === 0) return undefined;
    const output = log === undefined ? '' : (await readFile(path)).subarray(before).toString('utf8');
    const failure = failureIn(output, path);
    // The node has ended by itself, and had no room to say why.
    if (failure?.retryable === true && child.signalCode === null && (await hasNoRoom(dataDirectory)))
      return fullDiskError(dataDirectory);
    // A mistyped model must not keep the other agents from starting the node. A kill says nothing about the model.
    if (failure?.retryable === false) await writeNote(dataDirectory, 'models', noted).catch(unlessDiskFull);
    return failure;
  } finally {
    await removePath(turn, { force: true });
  }
}

/** Whether this process may start the node. A process that has ended leaves its turn to others. */
async function isMine(turn: string): Promise<boolean> {
  for (let tries = 0; tries < 2; tries++) {
    try {
      await retryWhileBusy(() => writeFile(turn, String(process.pid), { flag: 'wx', mode: 0o600 }));
      return true;
    } catch (error) {
      // The file stays empty, or is missing. The turn only saves work: the lock of the data directory lets one node run.
      if (isDiskFull(error)) return true;
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    const holder = Number(await readFile(turn, 'utf8').catch(() => ''));
    const beganMs = await stat(turn).then(
      ({ mtimeMs }) => mtimeMs,
      () => 0,
    );
    const ageMs = Date.now() - beganMs;
    const isHeld = holder === 0 ? ageMs < unnamedTurnMs : isProcessRunning(holder) && ageMs < turnMs;
    if (isHeld) return false;
    await removePath(turn, { force: true });
  }
  return false;
}

/** The last error that `engram start` has printed. Undefined if another process has the data directory. */
function failureIn(output: string, path: string): EngramError | undefined {
  const [, message, hint] =
    /(?:^|\n)error: (.*)\nhint: (.*)(?![\s\S]*\nerror: )/.exec(output) ??
    // Node.js itself, for example about a missing module.
    /^(\w*Error\b.*)/m.exec(output) ??
    [];
  if (message?.includes('in use by another engram process') === true) return undefined;
  return new EngramError('unavailable', `the memory node has exited: ${message ?? 'it was killed'}`, {
    hint: hint ?? `${path} may say why.`,
    // One that was killed can be started again.
    retryable: message === undefined,
  });
}
