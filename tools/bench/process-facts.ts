/** Data of the operating system about a process and a directory. */
import { execFileSync } from 'node:child_process';
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const TICKS_PER_SECOND = 100;

/** Processor seconds of all threads, user and system. Undefined without /proc. */
export function processorSeconds(pid: number, withEndedChildren = false): number | undefined {
  try {
    // The second field is the name in parentheses, which may contain spaces. utime and stime are fields 14 and 15.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /s, '')
      .split(' ');
    return (
      fields.slice(11, withEndedChildren ? 15 : 13).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND
    );
  } catch {
    return undefined;
  }
}

/** Processor seconds of a process and its children. */
export function familySeconds(pid: number): number {
  return familyOf(pid).reduce((sum, member) => sum + (processorSeconds(member, true) ?? 0), 0);
}

/** The RAM of a process and its children, in which a shared page counts once. NaN without /proc. */
export function proportionalMegabytes(pid: number): number {
  const kib = (member: number): number => Number(/^Pss:\s+(\d+)/m.exec(procFile(`${member}/smaps_rollup`))?.[1]);
  return (
    (familyOf(pid).reduce((sum, member) => sum + (member === pid ? kib(member) : kib(member) || 0), 0) * 1_024) / 1e6
  );
}

function familyOf(pid: number): number[] {
  return [pid, ...(procFile(`${pid}/task/${pid}/children`).match(/\d+/g) ?? []).map(Number)];
}

/** Empty if the process has ended. */
function procFile(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}

/** How long the present threads of a process have run, and how long they have waited for a core. NaN without /proc. */
export function schedulerSeconds(pid: number): { readonly running: number; readonly waiting: number } {
  try {
    const threads = readdirSync(`/proc/${pid}/task`).map((thread) =>
      readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' '),
    );
    const sum = (field: number): number => threads.reduce((ns, fields) => ns + Number(fields[field]), 0) / 1e9;
    return { running: sum(0), waiting: sum(1) };
  } catch {
    return { running: NaN, waiting: NaN };
  }
}

export interface ResidentBytes {
  readonly total: number;
  /** Without the pages of mapped files, which the system can drop at any time. Undefined without /proc. */
  readonly anonymous?: number;
}

export function residentBytes(pid: number): ResidentBytes {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    const kib = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(status)?.[1] ?? NaN);
    return { total: kib('VmRSS') * 1_024, anonymous: kib('RssAnon') * 1_024 };
  } catch {
    return { total: Number(execFileSync('ps', ['-o', 'rss=', '-p', `${pid}`], { encoding: 'utf8' }).trim()) * 1_024 };
  }
}

/**
 * The disk usage of a directory in bytes. It counts allocated blocks, because the files of the store may have holes.
 */
export function diskBytes(directory: string): number {
  let bytes = 0;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += diskBytes(path);
    else bytes += lstatSync(path).blocks * 512;
  }
  return bytes;
}

/**
 * Bytes that a process has sent on its current TCP connections, without headers and without connections to clients
 * of its own port `except`. Undefined if `ss` of iproute2 is missing.
 */
export function tcpBytesSent(pid: number, except: number): number | undefined {
  try {
    return sentOnConnections(
      execFileSync('ss', ['-tinpH'], { encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 }),
      pid,
      except,
    );
  } catch {
    return undefined;
  }
}

/**
 * @param connections as `ss -tinpH` prints them: a line for each with its process, then an indented one with its
 *   counters
 */
export function sentOnConnections(connections: string, pid: number, except: number): number {
  let sent = 0;
  let counts = false;
  for (const line of connections.split('\n')) {
    if (/^\S/.test(line)) {
      const local = line.split(/\s+/)[3] ?? '';
      counts = line.includes(`pid=${pid},`) && !local.endsWith(`:${except}`);
    } else if (counts) {
      sent += Number(/\bbytes_sent:(\d+)/.exec(line)?.[1] ?? 0);
    }
  }
  return sent;
}
