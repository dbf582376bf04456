/** Fits a text into a few lines of a terminal, measured in columns. */
import { textStart } from '@engram/kernel/internal/core';
import type { MatchedWord } from '@engram/memory/internal/core';
import stringWidth from 'string-width';
import { styled } from '@engram/terminal';
import { withoutTurns } from '@engram/terminal/tables';

export interface ExcerptOptions {
  readonly columns: number;
  /** @default 1 */
  readonly lines?: number;
  /** The excerpt shows the first of them. */
  readonly words?: readonly MatchedWord[] | undefined;
  /** Whether `words` are emphasised with escape sequences. */
  readonly emphasise?: boolean;
}

/** One character as it is shown. */
interface Glyph {
  readonly text: string;
  readonly columns: number;
  /** Where it ends in the whole text. */
  readonly end: number;
}

const space = /^[\s\u0000-\u001f\u007f-\u009f]/;
const plain = /^[ -~]*$/;
/** Code units that are read for each column. Bounds the work for runs of spaces and of combining marks. */
const unitsPerColumn = 16;
const graphemes = new Intl.Segmenter('en');

export function columnsOf(text: string): number {
  return plain.test(text) ? text.length : stringWidth(text);
}

/** The start of the text, or the part around the first word if that is further in. Control characters become spaces. */
export function excerpt(text: string, { columns, lines = 1, words = [], emphasise = false }: ExcerptOptions): string[] {
  let shown = wrap(text, 0, columns, lines);
  const [first] = words;
  if (first !== undefined && shown.end < first.start + first.text.length)
    shown = wrap(text, startBefore(text, first.start, Math.floor((columns * lines) / 5)), columns, lines);
  const isMarked = ({ end }: Glyph): boolean =>
    emphasise && words.some(({ start, text: word }) => end > start && end <= start + word.length);
  return shown.lines.map((line) => emphasised(line, isMarked));
}

/** Each run of marked glyphs is bold and underlined, which reads on light and dark backgrounds. */
function emphasised(line: readonly Glyph[], isMarked: (glyph: Glyph) => boolean): string {
  const runs: { text: string; readonly isMarked: boolean }[] = [];
  for (const glyph of line) {
    const last = runs.at(-1);
    if (last?.isMarked === isMarked(glyph)) last.text += glyph.text;
    else runs.push({ text: glyph.text, isMarked: isMarked(glyph) });
  }
  return runs.map((run) => (run.isMarked ? styled(['bold', 'underline'], run.text) : run.text)).join('');
}

/** At most about `lead` code units before `at`, and at the start of a word if one is there. */
function startBefore(text: string, at: number, lead: number): number {
  if (at <= lead) return 0;
  const from = textStart(text, at - lead).length;
  return from + text.slice(from, at).search(/\s/) + 1;
}

const ellipsis: Glyph = { text: '…', columns: 1, end: 0 };
const total = (line: readonly Glyph[]): number => line.reduce((sum, { columns }) => sum + columns, 0);

function wrap(text: string, from: number, columns: number, linesMax: number): { lines: Glyph[][]; end: number } {
  const part = textStart(text.slice(from), columns * linesMax * unitsPerColumn);
  let line = from > 0 ? [ellipsis] : [];
  const lines = [line];
  let used = total(line);
  let isCut = from + part.length < text.length;
  for (const glyph of glyphsOf(part, from)) {
    if (used + glyph.columns > columns) {
      if (lines.length === linesMax) {
        isCut = true;
        break;
      }
      // A word moves to the next line, unless that would leave half of this one empty.
      const gap = glyph.text === ' ' ? -1 : line.findLastIndex(({ text: shown }) => shown === ' ');
      line = gap >= 0 && total(line.slice(gap)) < columns / 2 ? line.splice(gap).slice(1) : [];
      lines.push(line);
      used = total(line);
      if (glyph.text === ' ') continue;
    }
    line.push(glyph);
    used += glyph.columns;
  }
  if (!isCut) return { lines, end: text.length };
  while (used >= columns) used -= line.pop()!.columns;
  const end = lines.flat().at(-1)?.end ?? from;
  line.push(ellipsis);
  return { lines, end };
}

/** With single spaces between words, and none at either end. */
function* glyphsOf(part: string, offset: number): Generator<Glyph> {
  let hasBegun = false;
  let hasGap = false;
  for (const { segment, index } of graphemes.segment(part)) {
    if (space.test(segment)) {
      hasGap = hasBegun;
      continue;
    }
    if (hasGap) yield { text: ' ', columns: 1, end: offset + index };
    [hasBegun, hasGap] = [true, false];
    const text = withoutTurns(segment);
    yield { text, columns: columnsOf(text), end: offset + index + segment.length };
  }
}
