/** tantivy and hnswlib, through the Python bindings of their makers. */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { packagesDirectory } from '../search/peer-packages.js';

export const libraryVersions = { tantivy: '0.27.0', hnswlib: '0.8.0' } as const;
export type Library = keyof typeof libraryVersions;

/** One search for each cue. */
export interface Round {
  /** CPU time per search. */
  readonly micros: number;
  readonly hits: readonly (readonly number[])[];
}

const environment = join(packagesDirectory, 'python');
const python = join(environment, 'bin/python');

/** Installs it unless that was done before. Returns why it could not. */
export function installLibrary(name: Library): string | undefined {
  const run = (program: string, ...args: string[]): unknown => execFileSync(program, args, { stdio: ['ignore', 2, 2] });
  try {
    if (!existsSync(join(environment, 'bin/pip'))) run('python3', '-m', 'venv', environment);
    run(python, '-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', `${name}==${libraryVersions[name]}`);
    return undefined;
  } catch {
    return 'it could not be installed, which needs Python 3 with venv, and for hnswlib a C++ compiler (Debian: apt-get install python3-venv python3-dev g++)';
  }
}

/** @param directory Has the files that `peer.py` reads. */
export function startLibrary(name: Library, directory: string): { round(ef: number): Promise<Round>; stop(): void } {
  const child = spawn(python, [join(import.meta.dirname, 'peer.py'), name, directory], {
    env: { HOME: directory },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  endWithThisProcess(child);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    async round(ef) {
      child.stdin.write(`${ef}\n`);
      const line = await lines.next();
      if (line.done === true) throw new Error(`${name} ended without an answer`);
      return JSON.parse(line.value) as Round;
    },
    stop: () => void child.stdin.end(),
  };
}
