import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Call } from './history.js';

let program: string | undefined;

function built(): string {
  const path = join(
    import.meta.dirname,
    '../../../../.cache',
    process.platform === 'win32' ? 'porcupine.exe' : 'porcupine',
  );
  try {
    execFileSync('go', ['build', '-buildvcs=false', '-o', path], { cwd: import.meta.dirname });
  } catch (cause) {
    throw new Error('Porcupine could not be built. It needs Go 1.21 or newer, which .ci/install-programs installs.', {
      cause,
    });
  }
  return path;
}

/**
 * Leaves out each read that spans another read of the same value. It changes no state and can take effect right after that one,
 * so the verdict is the same, but it doubles the search. A read of an absent key stays, because it may be what expires the key.
 */
export function withoutImpliedReads(calls: readonly Call[]): readonly Call[] {
  const reads = calls.filter(({ verb, result }) => verb === 'get' && result);
  const isImplied = ({ result, began, ended }: Call): boolean =>
    reads.some((inner) => inner.result === result && began < inner.began && inner.ended! < ended!);
  return calls.filter((call) => call.verb !== 'get' || !isImplied(call));
}

/** Has Porcupine check the history of each key. Returns a violation for each that is not linearizable, or too hard to decide. */
export function judge(histories: ReadonlyMap<string, readonly Call[]>): string[] {
  const reduced = [...histories].map(([key, calls]) => [key, withoutImpliedReads(calls)]);
  const input = JSON.stringify(Object.fromEntries(reduced));
  const lines = execFileSync((program ??= built()), { input, encoding: 'utf8' }).split('\n');
  return lines
    .filter((line) => line !== '')
    .sort()
    .map(
      (line) =>
        `history: ${line}\n${histories
          .get(line.split(' ')[0]!)!
          .map((call) => `    ${JSON.stringify(call)}`)
          .join('\n')}`,
    );
}
