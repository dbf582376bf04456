/** A real engram server in its own process, on free loopback ports. */
import { spawn, type ChildProcess } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { isProcessRunning } from '@engram/kernel/internal/node';
import { request } from 'undici';
import { endWithThisProcess } from './end-with-this-process.js';
import { freePorts } from './free-ports.js';

const root = resolve(import.meta.dirname, '../../..');

/** The option of Node with which it runs our sources. */
export const fromSource = `--import=${new URL('../../workspace/typescript.mjs', import.meta.url).href}`;

/**
 * `build` runs what users install; `source` needs no build; `checkout` is the root of another one that was built; `project` has installed
 * the package.
 */
export type Program = 'build' | 'source' | { readonly checkout: string } | { readonly project: string };

export interface ServerOptions {
  readonly dataDirectory: string;
  /** Which program runs. @default the build if there is one */
  readonly from?: Program;
  readonly arguments?: readonly string[];
  /** @default free ones */
  readonly ports?: { readonly http: number; readonly grpc: number };
  /** File to which the output of the server is appended. */
  readonly logFile?: string;
  /** Options of Node itself, such as `--cpu-prof`. */
  readonly nodeArguments?: readonly string[];
  /** A command that replaces itself with Node, such as `prlimit` and its options. */
  readonly launcher?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** The endpoint that must answer. A node without a cluster is live, but not ready. @default '/readyz' */
  readonly until?: '/readyz' | '/livez';
  /** @default a minute */
  readonly startLimitMs?: number;
}

export interface ServerProcess {
  readonly url: string;
  readonly grpcAddress: string;
  /** The arguments of the `engram` command. */
  readonly arguments: readonly string[];
  readonly pid: number;
  /** Milliseconds from the spawn until the server reported that it is ready. */
  readonly startMs: number;
  readonly output: () => string;
  readonly hasEnded: () => boolean;
  kill(signal: NodeJS.Signals): Promise<number | null>;
}

/** Starts a server and waits until it is ready. @throws Error with its output if that takes too long */
export async function startServerProcess(options: ServerOptions): Promise<ServerProcess> {
  const { http: httpPort, grpc: grpcPort } = options.ports ?? (await twoFreePorts());
  const built = resolve(root, 'apps/server/dist/main.js');
  const from = options.from ?? (existsSync(built) ? 'build' : 'source');
  const { startLimitMs = 60_000 } = options;
  const began = performance.now();
  const args = [
    'start',
    '--data-dir',
    options.dataDirectory,
    '--http-port',
    `${httpPort}`,
    '--grpc-port',
    `${grpcPort}`,
    ...(options.arguments ?? []),
  ];
  const [program, ...before] = [...(options.launcher ?? []), process.execPath];
  const child = spawn(program, [...before, ...(options.nodeArguments ?? []), ...engramCommand(from), ...args], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...options.environment },
  });
  endWithThisProcess(child);
  const output = keepTail(child, options.logFile);
  const exited = new Promise<number | null>((settle) => child.once('exit', (code) => settle(code)));
  const url = `http://127.0.0.1:${httpPort}`;
  let gone = false;
  void exited.then(() => (gone = true));
  // A server prints something before or when it listens. Until then, frequent requests only compete with it for CPU.
  const printed = new Promise((settle) => {
    for (const stream of [child.stdout, child.stderr]) stream.once('data', settle);
  });
  for (;;) {
    if (gone) throw new Error(`the server ended before it was ready:\n${output()}`);
    if (performance.now() - began > startLimitMs) {
      child.kill('SIGKILL');
      throw new Error(`the server was not ready within ${startLimitMs} ms:\n${output()}`);
    }
    const ready = await request(`${url}${options.until ?? '/readyz'}`).then(
      async ({ statusCode, body }) => (await body.dump(), statusCode === 200),
      () => false,
    );
    if (ready) break;
    await (output() === '' ? Promise.race([printed, exited, pause(500, undefined, { ref: false })]) : pause(20));
  }
  return {
    url,
    grpcAddress: `127.0.0.1:${grpcPort}`,
    arguments: args,
    pid: child.pid!,
    startMs: performance.now() - began,
    output,
    hasEnded: () => gone,
    async kill(signal) {
      // On Windows every signal ends the process at once, so a graceful stop is requested over HTTP.
      const wasAsked = process.platform === 'win32' && signal === 'SIGTERM' && (await askToStop(url));
      if (!wasAsked) child.kill(signal);
      return exited;
    },
  };
}

/** The arguments of Node that run `engram`, without the arguments of the command itself. */
export function engramCommand(from: Program): readonly string[] {
  if (typeof from === 'object')
    return 'checkout' in from
      ? [resolve(from.checkout, 'apps/server/bin/engram.js')]
      : [resolve(from.project, 'node_modules/@engram/server/bin/engram.js')];
  return from === 'build'
    ? [resolve(root, 'apps/server/bin/engram.js')]
    : [fromSource, resolve(root, 'apps/server/src/main.ts')];
}

/** The process of the node that the agents of a data directory share. It is no child of this one. */
export function nodeOfAgents(dataDirectory: string): number {
  return (JSON.parse(readFileSync(resolve(dataDirectory, 'local-access.json'), 'utf8')) as { readonly pid: number })
    .pid;
}

/** Kills that node, and waits for its end. Until then it may write into a directory that a test is removing. */
export async function killNodeOfAgents(dataDirectory: string): Promise<void> {
  if (!existsSync(resolve(dataDirectory, 'local-access.json'))) return;
  const pid = nodeOfAgents(dataDirectory);
  if (isProcessRunning(pid)) process.kill(pid, 'SIGKILL');
  // In a container without an init, it stays as a zombie.
  for (let looks = 0; looks < 200 && isProcessRunning(pid); looks++) await pause(10);
}

/** Keeps the last 64 KiB of a process's output. A log file, if there is one, receives all of it. */
function keepTail(child: ChildProcess, logFile: string | undefined): () => string {
  let text = '';
  const keep = (chunk: Buffer): void => {
    text = (text + chunk.toString()).slice(-65_536);
    if (logFile !== undefined) appendFileSync(logFile, chunk);
  };
  child.stdout?.on('data', keep);
  child.stderr?.on('data', keep);
  return () => text;
}

function askToStop(url: string): Promise<boolean> {
  return request(`${url}/api/v1/shutdown`, { method: 'POST' }).then(
    async ({ statusCode, body }) => (await body.dump(), statusCode < 300),
    () => false,
  );
}

async function twoFreePorts(): Promise<{ http: number; grpc: number }> {
  const [http, grpc] = await freePorts(2);
  return { http: http!, grpc: grpc! };
}
