/** A separate network namespace for the nodes: it counts only their packets, and every port is free. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { freePorts } from '../../e2e/harness/free-ports.js';

export interface Traffic {
  /** With IP headers. Each packet counts once. */
  readonly bytes: number;
  readonly packets: number;
}

export interface Network {
  /** Why the traffic cannot be counted. Undefined if it can. */
  readonly uncounted?: string;
  ports(count: number): Promise<number[]>;
  /** Returns the command that runs the given one in the namespace. The process keeps its id and ends with this one. */
  inside(command: readonly string[]): readonly string[];
  traffic(): Traffic | undefined;
  close(): void;
}

const FIRST_PORT = 20_000;

/** Needs Linux, root and common tools. Otherwise the nodes use the machine's loopback, without counted bytes. */
export async function openNetwork(): Promise<Network> {
  const missing = ['unshare', 'nsenter', 'ip', 'setpriv'].filter((tool) => spawnSync('which', [tool]).status !== 0);
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    return sharedLoopback('a network namespace needs Linux and root');
  if (missing.length > 0) return sharedLoopback(`a network namespace needs ${missing.join(', ')}`);
  // `cat` ends with its input, so the namespace disappears with this process, however it ends.
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'ip link set lo up && echo up && exec cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const isUp = await Promise.race([
    once(holder.stdout, 'data').then(() => true),
    once(holder, 'exit').then(() => false),
  ]);
  return isUp ? namespaceOf(holder) : sharedLoopback('a network namespace was not allowed');
}

function namespaceOf(holder: ChildProcess): Network {
  const pid = `${holder.pid}`;
  return {
    ports: (count) => Promise.resolve(Array.from({ length: count }, (_, index) => FIRST_PORT + index)),
    inside: (command) => ['setpriv', '--pdeathsig', 'KILL', 'nsenter', '--target', pid, '--net', '--', ...command],
    traffic: () => loopbackTraffic(readFileSync(`/proc/${pid}/net/dev`, 'utf8')),
    close: () => void holder.kill('SIGKILL'),
  };
}

function sharedLoopback(uncounted: string): Network {
  return {
    uncounted,
    ports: freePorts,
    inside: (command) => command,
    traffic: () => undefined,
    close: () => undefined,
  };
}

/** @throws Error if the namespace has no loopback interface */
export function loopbackTraffic(netDev: string): Traffic {
  const fields = /^\s*lo:\s*(.*)$/m.exec(netDev)?.[1]?.split(/\s+/).map(Number);
  if (fields === undefined) throw new Error('the network has no loopback device');
  return { bytes: fields[0]!, packets: fields[1]! };
}
