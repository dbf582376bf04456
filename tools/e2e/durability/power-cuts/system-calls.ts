/** Reads what `strace` has recorded of a program's work on files. */
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';

/** A call that has succeeded. Times are numbers of lines, and the calls of different threads overlap. */
export interface SystemCall {
  readonly name: string;
  readonly beganAt: number;
  readonly endedAt: number;
  readonly fd: number | undefined;
  /** The file of the descriptor, or else the first argument. */
  readonly path: string;
  /** The arguments that are paths or data. */
  readonly texts: readonly Buffer[];
  /** The other arguments, as strace prints them. */
  readonly rest: string;
  readonly result: number;
}

const traced = '/^(open|mkdir|rename|unlink|rmdir|p?write|lseek|ftruncate|f(data)?sync)';

/** Appends to `file`. With `-xx`, no text has a quote or a bracket in it. */
export const straceFlags = (file: string): string[] => [
  ...['-f', '--seccomp-bpf', '-qq', '-y', '-xx', '-s', `${2 ** 26}`],
  ...['-A', '-o', file, '-e', `trace=${traced}`],
];

const unfinished = ' <unfinished ...>';

export async function* systemCallsIn(file: string): AsyncIterable<SystemCall> {
  const open = new Map<string, { readonly start: string; readonly beganAt: number }>();
  let now = 0;
  for await (const line of createInterface({ input: createReadStream(file) })) {
    now++;
    const [head, thread, isResumed] = /^(\d+) +(<\.\.\. \w+ resumed>)?/.exec(line)!;
    const { start, beganAt } = isResumed ? open.get(thread!)! : { start: '', beganAt: now };
    const text = start + line.slice(head.length);
    if (text.endsWith(unfinished)) open.set(thread!, { start: text.slice(0, -unfinished.length), beganAt });
    else yield* parse(text, beganAt, now);
  }
}

function parse(text: string, beganAt: number, endedAt: number): SystemCall[] {
  const parts = text.split('"');
  const [, name, rest, result] = /^(\w+)\((.*)\) += (\d+)/.exec(parts.filter((_, at) => at % 2 === 0).join('')) ?? [];
  if (name === undefined || rest === undefined) return [];
  const texts = parts.filter((_, at) => at % 2 === 1).map(bytesOf);
  const [, fd, target] = /^(\d+)<([^>]*)/.exec(rest) ?? [];
  const path = String(target === undefined ? texts[0] : bytesOf(target));
  return [{ name, beganAt, endedAt, fd: fd ? Number(fd) : undefined, path, texts, rest, result: Number(result) }];
}

const bytesOf = (escaped: string): Buffer => Buffer.from(escaped.replaceAll('\\x', ''), 'hex');
