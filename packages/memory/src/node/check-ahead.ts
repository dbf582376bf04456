/**
 * Checks the pages of a store on another thread, while a program loads its modules. This file loads none but those of Node.js. It runs
 * before the directory is locked, so the result counts only for a file that has not changed since.
 */
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { latestMeta } from './database/lmdb-pages.js';

/** What the thread posts for a file that has passed. It posts nothing else: the store finds damage again, and reports it. */
export interface PassedCheck {
  /** `stateOf` the file before the check. */
  readonly state: string;
  readonly digests: ReadonlyMap<string, number>;
  /** The words of the `KeySums` of the file. */
  readonly keys: Int32Array;
}

interface Begun {
  readonly file: string;
  readonly worker: Worker;
  readonly passed: Promise<PassedCheck | undefined>;
}

/** The launcher and the program are separate bundles, each with a copy of this module. */
const key = Symbol.for('engram.check-ahead');
const shared = globalThis as { [key]?: Begun };

/**
 * Begins the check, unless the file is missing or small. Never throws.
 *
 * @param entry The build of `check-worker.ts`.
 * @param bytesMin A smaller file is checked before a thread has started.
 */
export function checkAhead(directory: string, entry: URL, bytesMin = 64 * 2 ** 20): void {
  try {
    if (statSync(pathIn(directory)).size < bytesMin) return;
    const file = identityOf(directory);
    const execArgv = entry.pathname.endsWith('.ts')
      ? process.execArgv.filter((flag) => flag.startsWith('--import='))
      : [];
    const resourceLimits = { maxYoungGenerationSizeMb: 6, codeRangeSizeMb: 32 };
    const worker = new Worker(entry, { name: 'check', workerData: directory, execArgv, resourceLimits });
    const passed = new Promise<PassedCheck | undefined>((resolve) => {
      worker
        .once('message', resolve)
        .on('error', () => resolve(undefined))
        .once('exit', () => resolve(undefined));
    });
    worker.unref();
    shared[key] = { file, worker, passed };
  } catch {
    // The store checks the file itself.
  }
}

/** The sums of the file, if `checkAhead` has passed this file as it is now. The directory must be locked. */
export async function checkedAhead(directory: string): Promise<PassedCheck | undefined> {
  const begun = shared[key];
  delete shared[key];
  try {
    if (begun === undefined || begun.file !== identityOf(directory)) return undefined;
    begun.worker.ref();
    const passed = await begun.passed;
    return passed?.state === stateOf(directory) ? passed : undefined;
  } catch {
    return undefined;
  }
}

/** Changes with every write. Times are coarse, so it includes the number of the last commit. */
export function stateOf(directory: string): string {
  const fd = openSync(pathIn(directory), 'r');
  try {
    const { dev, ino, size, mtimeNs, ctimeNs } = fstatSync(fd, { bigint: true });
    return [dev, ino, size, mtimeNs, ctimeNs, latestMeta(fd).transaction].join(' ');
  } finally {
    closeSync(fd);
  }
}

function identityOf(directory: string): string {
  const { dev, ino } = statSync(pathIn(directory), { bigint: true });
  return `${dev} ${ino}`;
}

const pathIn = (directory: string): string => join(directory, 'data.mdb');
