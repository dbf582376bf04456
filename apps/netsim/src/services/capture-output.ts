import fs from 'node:fs';
import { format } from 'node:util';
import type { RealTimeGuard } from '@engram/kernel/internal/run-world';

type Data = string | Uint8Array;

export type Stream = 'stdout' | 'stderr';

const ofStderr = ['warn', 'error', 'trace'];

/** Hands `log` what simulated code writes to the console, standard output or standard error. To format a line is slow, so it is left to `log`. */
export function captureOutput(
  guard: RealTimeGuard,
  isSimulated: () => boolean,
  log: (stream: Stream, text: () => string) => void,
) {
  const divert = (owner: object, name: string, take: (args: unknown[]) => unknown, isOutput = (_: unknown) => true) =>
    guard.intercept(owner, name, {
      apply: (real, self, args: unknown[]) =>
        isOutput(args[0]) && isSimulated() ? take(args) : Reflect.apply(real, self, args),
    });
  const write = (stream: Stream, data: Data, callback: unknown): number => {
    const length = Buffer.byteLength(data);
    log(stream, () => Buffer.from(data).toString().trimEnd());
    if (typeof callback === 'function') process.nextTick(callback, null, length, data);
    return length;
  };

  for (const name of ['debug', 'log', 'info', 'warn', 'error', 'dir', 'table', 'trace'])
    divert(console, name, (args) => log(ofStderr.includes(name) ? 'stderr' : 'stdout', () => format(...args)));

  // The console of a test runner has streams of its own, which some loggers write to.
  const { _stdout, _stderr } = console as { _stdout?: object; _stderr?: object };
  for (const stream of new Set([process.stdout, process.stderr, _stdout, _stderr])) {
    if (!stream) continue;
    const name = stream === process.stdout || stream === _stdout ? 'stdout' : 'stderr';
    divert(stream, 'write', (args) => {
      write(name, args[0] as Data, args.at(-1));
      return true;
    });
  }

  const toDescriptor = (args: unknown[]): number => {
    const [descriptor, data, offset, length] = args as [number, Data, unknown, unknown];
    const stream = descriptor === 1 ? 'stdout' : 'stderr';
    if (typeof data === 'string' || typeof offset !== 'number') return write(stream, data, args.at(-1));
    return write(stream, data.subarray(offset, typeof length === 'number' ? offset + length : undefined), args.at(-1));
  };
  for (const name of ['write', 'writeSync']) divert(fs, name, toDescriptor, (fd) => fd === 1 || fd === 2);
}
