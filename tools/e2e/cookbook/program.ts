import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import type { Typed } from './nodes.js';
import { shellLine } from './shell-lines.js';

/** The root of the clone, in which commands run. */
const root = resolve(import.meta.dirname, '../../..');
/** Long enough to build the image. */
const limitMs = 900_000;

/** Runs a command such as `docker` to its end. @throws Error with its output, if it fails */
export function runProgram([program, ...args]: readonly string[], input = ''): Promise<Typed> {
  const line = shellLine([program!, ...args]);
  return new Promise((settle, fail) => {
    const options = { cwd: root, timeout: limitMs, maxBuffer: 64 << 20 };
    const child = execFile(program!, args, options, (error, stdout, stderr) => {
      if (error === null) settle({ line, text: stdout + stderr });
      else fail(new Error(`${line}\n${error.code === 'ENOENT' ? `${program} is not installed.` : stdout + stderr}`));
    });
    child.stdin!.on('error', () => undefined).end(input);
  });
}
