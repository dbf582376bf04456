/**
 * Decodes the strings of JSON within a text, so that `"nuts\neggs"` has the word "eggs". A backslash anywhere else stays, because
 * paths and formulas have it before the same letters.
 */
import { atOnce, type Steps } from '../steps.js';

export interface Unescaped {
  readonly text: string;
  /** The index in the written text for one in `text`. */
  readonly writtenAt: (index: number) => number;
}

/** A quote where JSON has a string, unless a path of Windows follows. */
const opening = /"(?<=(?:^|[[{]|(?:["\d\]}]|true|false|null) ?,|" ?:)\s*")(?![C-Hc-h]:\\[^\\])/g;
const plain = /[^"\\\n]*/y;
const escape = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;
/** The text may have been cut within the string. */
const closing = /"\s*(?:[,:\]}]|$)|$/y;

/** A string may hold JSON itself, as the arguments of a tool call do. */
const depthMax = 3;
const stringsAndEscapesOfStep = 512;

export const mayHaveEscapes = (text: string): boolean => text.includes('\\') && text.includes('"');

export const unescaped = (text: string): string => (mayHaveEscapes(text) ? atOnce(unescape(text)).text : text);

export function* unescape(written: string, depth = 0): Steps<Unescaped> {
  const starts = depth < depthMax && mayHaveEscapes(written) ? yield* escapesIn(written) : [];
  if (starts.length === 0) return { text: written, writtenAt: (index) => index };
  /** Where each escape ends, as it is written and as it is decoded. */
  const [writtenEnds, ends] = [[0], [0]];
  let text = '';
  for (const start of starts) {
    const end = start + (written[start + 1] === 'u' ? 6 : 2);
    text += written.slice(writtenEnds.at(-1), start) + (JSON.parse(`"${written.slice(start, end)}"`) as string);
    writtenEnds.push(end);
    if (ends.push(text.length) % stringsAndEscapesOfStep === 0) yield;
  }
  const inner = yield* unescape(text + written.slice(writtenEnds.at(-1)), depth + 1);
  return {
    text: inner.text,
    writtenAt(innerIndex) {
      const index = inner.writtenAt(innerIndex);
      const last = lastAtMost(ends, index);
      return writtenEnds[last]! + index - ends[last]!;
    },
  };
}

/** Where the escapes of all valid strings begin. */
function* escapesIn(text: string): Steps<number[]> {
  const starts: number[] = [];
  let work = 0;
  for (let at = endOf(opening, text, 0); at !== undefined; at = endOf(opening, text, at)) {
    const before = starts.length;
    for (;;) {
      if (++work % stringsAndEscapesOfStep === 0) yield;
      at = endOf(plain, text, at)!;
      const end = endOf(escape, text, at);
      if (end === undefined) break;
      starts.push(at);
      at = end;
    }
    if (endOf(closing, text, at) === undefined) starts.length = before;
    else at += 1;
  }
  return starts;
}

function endOf(pattern: RegExp, text: string, from: number): number | undefined {
  pattern.lastIndex = from;
  return pattern.test(text) ? pattern.lastIndex : undefined;
}

function lastAtMost(sorted: readonly number[], limit: number): number {
  let [low, high] = [0, sorted.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (sorted[middle]! <= limit) low = middle;
    else high = middle - 1;
  }
  return low;
}
