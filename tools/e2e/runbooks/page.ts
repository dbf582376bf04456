/**
 * The commands of a Markdown page, in order. Every block of `sh` is run, and its output compared with the block of
 * `text` below it. A comment above a block changes that, and readers of the page do not see it:
 *
 * - `<!-- run: COMMANDS -->`, on one or several lines, runs commands that the page does not show: what must be true
 *   before its first step, or the failure that it is about.
 * - `<!-- repeat -->` runs the next block again until its output is the printed one, as a reader would who waits.
 * - `<!-- needs: NAME -->` starts Docker, Kubernetes or another of machines.ts. Where that cannot be had, the rest is not run.
 * - `<!-- not run: REASON -->` leaves the next block out.
 *
 * A command that should fail says so in its own comment: `engram status   # exits with 3`.
 */

export interface Command {
  readonly kind: 'command';
  /** The line of the page on which the first command is. */
  readonly line: number;
  readonly script: string;
  /** The exit codes that the page mentions, by line of the page. */
  readonly exitCodes: ReadonlyMap<number, number>;
  readonly repeat: boolean;
  /** Whether the page shows the command to its readers. */
  readonly shown: boolean;
  readonly output: Output | undefined;
}

/** What the page prints below a command. */
export interface Output {
  readonly text: string;
  /** The first line of the output, and the line of the fence that ends it. */
  readonly from: number;
  readonly to: number;
  readonly indent: string;
}

export interface NotRun {
  readonly kind: 'not run';
  readonly line: number;
  readonly reason: string;
}

export interface Need {
  readonly kind: 'need';
  readonly line: number;
  readonly name: string;
}

export type Step = Command | Need | NotRun;

interface Fence {
  readonly language: string;
  readonly indent: string;
  /** The first line inside, and the line of the closing fence. */
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

const shells = ['bash', 'console', 'shell'];

/**
 * @param whyNot why something that the page needs cannot be had; undefined if it can
 * @throws Error with the line, if a comment cannot be understood or a block is not closed
 */
export function stepsOf(page: string, whyNot: (need: string) => string | undefined = () => undefined): readonly Step[] {
  const lines = page.split('\n');
  const steps: Step[] = [];
  let [repeat, notRun, restNotRun]: [boolean, string | undefined, string | undefined] = [false, undefined, undefined];
  for (let at = 0; at < lines.length; at += 1) {
    const comment = commentAt(lines, at);
    if (comment !== undefined) {
      const [, instruction, text] = /^(run:|repeat$|needs:|not run:)\s*([^]*)$/.exec(comment.text) ?? [];
      if (instruction === 'not run:' && text === '') throw new Error(`line ${at + 1}: say why it is not run`);
      if (instruction === 'run:' && restNotRun === undefined) steps.push(hidden(text!, comment.textFrom));
      else if (instruction === 'repeat') repeat = true;
      else if (instruction === 'not run:') notRun = text;
      else if (instruction === 'needs:') {
        restNotRun ??= whyNot(text!);
        if (restNotRun === undefined) steps.push({ kind: 'need', line: at + 1, name: text! });
      }
      at = comment.to - 1;
      continue;
    }
    const fence = fenceAt(lines, at);
    if (fence === undefined) continue;
    at = fence.to - 1;
    if (shells.includes(fence.language))
      throw new Error(`line ${fence.from - 1}: name the block "sh", or it is not run`);
    if (fence.language !== 'sh') continue;
    const output = outputBelow(lines, fence.to);
    const reason = notRun ?? restNotRun;
    if (reason !== undefined) steps.push({ kind: 'not run', line: fence.from, reason });
    else
      steps.push({
        kind: 'command',
        line: fence.from,
        script: fence.text,
        exitCodes: exitCodesOf(fence.text, fence.from),
        repeat,
        shown: true,
        output,
      });
    [repeat, notRun] = [false, undefined];
    if (output !== undefined) at = output.to - 1;
  }
  if (repeat || notRun !== undefined) throw new Error('the last comment has no block of commands below it');
  return steps;
}

/** Every block of a page, with the output below it. */
export function blocksOf(page: string): (Fence & { readonly output: Output | undefined })[] {
  const lines = page.split(/\r?\n/);
  const blocks = [];
  for (let at = 0; at < lines.length; at += 1) {
    const fence = fenceAt(lines, at);
    if (fence === undefined) continue;
    blocks.push({ ...fence, output: outputBelow(lines, fence.to) });
    at = fence.to - 1;
  }
  return blocks;
}

/** Replaces the output below a command. */
export function withOutput(page: string, { from, to, indent }: Output, actual: string): string {
  const lines = page.split('\n');
  const text = actual.trimEnd().split('\n');
  lines.splice(from - 1, to - from, ...text.map((line) => (line === '' ? '' : indent + line)));
  return lines.join('\n');
}

function hidden(script: string, line: number): Command {
  const exitCodes = exitCodesOf(script, line);
  return { kind: 'command', line, script, exitCodes, repeat: false, shown: false, output: undefined };
}

/** A comment that begins on this line. Its text begins on `textFrom`, and `to` is its last line. */
function commentAt(lines: readonly string[], at: number): { text: string; textFrom: number; to: number } | undefined {
  if (!/^\s*<!--/.test(lines[at]!)) return undefined;
  const length = lines.slice(at).findIndex((line) => line.includes('-->'));
  if (length < 0) throw new Error(`line ${at + 1}: the comment has no end`);
  const text = lines.slice(at, at + length + 1).join('\n');
  const inside = text.replace(/^\s*<!--\s*/, '').replace(/\s*-->.*$/, '');
  const textFrom = at + 1 + (/^run:\s*\n/.test(inside) ? 1 : 0);
  return { text: inside, textFrom, to: at + length + 1 };
}

function fenceAt(lines: readonly string[], at: number): Fence | undefined {
  const [, indent, language] = /^(\s*)```(\w*)\s*$/.exec(lines[at] ?? '') ?? [];
  if (indent === undefined) return undefined;
  const length = lines.slice(at + 1).findIndex((line) => line.trim() === '```');
  if (length < 0) throw new Error(`line ${at + 1}: the block has no end`);
  const inside = lines.slice(at + 1, at + 1 + length);
  const text = inside.map((line) => (line.startsWith(indent) ? line.slice(indent.length) : line)).join('\n');
  return { language: language!, indent, from: at + 2, to: at + length + 2, text };
}

/** The block of output that follows the fence on line `at`, with nothing but empty lines between them. */
function outputBelow(lines: readonly string[], at: number): Output | undefined {
  while (lines[at]?.trim() === '') at += 1;
  const fence = fenceAt(lines, at);
  return fence !== undefined && ['', 'text', 'json'].includes(fence.language) ? fence : undefined;
}

function exitCodesOf(script: string, from: number): ReadonlyMap<number, number> {
  return new Map(
    script.split('\n').flatMap((line, index): [number, number][] => {
      const code = /#.*\bexits with (\d+)/.exec(line)?.[1];
      return code === undefined ? [] : [[from + index, Number(code)]];
    }),
  );
}
