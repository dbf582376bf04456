import { styleText } from 'node:util';

/** The environment of a command. Tests pass their own; `main.ts` passes the process. */
export interface Terminal {
  readonly stdin: AsyncIterable<Buffer | string>;
  readonly stdout: Stream;
  readonly stderr: Stream;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The working directory. Undefined if it has been deleted. */
  readonly directory: string | undefined;
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number;
  /** Resolves after `ms`, or as soon as the signal aborts. */
  readonly pause: (ms: number, signal?: AbortSignal) => Promise<void>;
  /** The shortest pause before a request is repeated. @default 200 */
  readonly firstRetryMs?: number;
  /** Aborts with an {@link Interrupted} when the user interrupts the command. */
  readonly interrupted: AbortSignal;
}

/** The user pressed Ctrl-C. Requests that were acknowledged before that are complete. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';

  constructor() {
    super('interrupted');
  }
}

export interface Stream {
  /** Whether the stream is a terminal. Colours, progress bars and the window width are used only there. */
  readonly isTTY?: boolean;
  readonly columns?: number;
  /** Aborts when nothing more can be written, as after `| head`. Only a command that changes nothing may stop for it. */
  readonly lost?: AbortSignal;
  write(text: string): boolean;
  once(event: 'drain', listener: () => void): unknown;
}

/** The exit codes of the process. 2 is the usual code for incorrect usage. */
export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  degraded: 3,
  /** Same number as `degraded`: the command succeeded, but its result is incomplete. */
  partial: 3,
  noQuorum: 4,
  /** 128 plus the number of SIGINT, as is usual for shells. */
  interrupted: 130,
} as const;

/** Ends a command that only prints, because its output is lost. */
export class OutputLost extends Error {
  override readonly name = 'OutputLost';
}

/**
 * Writes a line of a command that only prints. If the reader is slower, waits until the stream can take more.
 *
 * @throws OutputLost
 */
export async function printLine(stream: Stream, line: string): Promise<void> {
  if (stream.lost?.aborted) throw new OutputLost();
  if (!stream.write(`${line}\n`)) await new Promise<void>((resolve) => stream.once('drain', resolve));
}

/**
 * Characters that change the writing direction, so that a terminal shows different text than the data contains. In
 * the syntax of a character class.
 */
export const turns = '\\u202a-\\u202e\\u2066-\\u2069';
const obeyed = new RegExp(`[\\u007f-\\u009f${turns}]`, 'g');

/**
 * JSON for programs and terminals. Escapes characters that a terminal would interpret, which does not change the
 * value for a program. Standard JSON leaves some control characters and all direction characters unescaped.
 */
export function jsonText(value: unknown): string {
  return JSON.stringify(value).replace(
    obeyed,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

const anyObeyed = new RegExp(`[\\u0000-\\u0008\\u000b-\\u001f\\u007f-\\u009f${turns}]`, 'g');

/** A text of a server as a terminal should show it: lines and tabs stay, everything else that a terminal obeys is escaped. */
export function harmless(text: string): string {
  return text.replace(anyObeyed, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

export function print(stream: Stream, text: string): void {
  stream.write(text.endsWith('\n') ? text : `${text}\n`);
}

/** Colours are used on terminals only, unless NO_COLOR is set. */
export function coloured(stream: Stream, env: Terminal['env']): boolean {
  const refused = env['NO_COLOR'];
  return stream.isTTY === true && (refused === undefined || refused === '') && env['TERM'] !== 'dumb';
}

/** Styles the text whatever `process.stdout` is, because `coloured` decides for the stream that gets it. */
export function styled(style: Parameters<typeof styleText>[0], text: string): string {
  return styleText(style, text, { validateStream: false });
}

/** Asks on standard error, and returns the line that the user types. */
export async function ask({ stdin, stderr }: Terminal, question: string): Promise<string> {
  stderr.write(question);
  const decoder = new TextDecoder();
  let typed = '';
  for await (const part of stdin) {
    typed += typeof part === 'string' ? part : decoder.decode(part, { stream: true });
    if (typed.includes('\n')) break;
  }
  return typed.split('\n', 1)[0]!.trim();
}
