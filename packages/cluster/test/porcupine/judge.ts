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

/** Has Porcupine check the history of each key. Returns a violation for each that is not linearizable, or too hard to decide. */
export function judge(histories: ReadonlyMap<string, readonly Call[]>): string[] {
  const input = JSON.stringify(Object.fromEntries(histories));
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
