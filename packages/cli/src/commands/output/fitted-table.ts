/** A table whose first column is a text, and which fits the window. */
import { stripVTControlCharacters } from 'node:util';
import type { MatchedWord } from '@engram/memory/internal/core';
import { coloured, styled } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { columnsOf, excerpt } from '../memories/excerpt.js';

export interface TextRow {
  readonly text: string;
  readonly words?: readonly MatchedWord[] | undefined;
  /** The other columns. They are never shortened, because ids are copied from them. */
  readonly cells: readonly string[];
}

/** With less room for the text, the other columns move below it. */
const textColumnsMin = 40;
const stackedLinesMax = 3;
/** A pipe has no window. It always gets one line for each row, so that `grep` finds whole rows. */
const pipedTextColumns = 120;

export function windowColumns({ stdout }: Cli): number {
  // A terminal that does not know its size reports 0.
  return stdout.columns === undefined ? Infinity : Math.max(20, stdout.columns || 80);
}

export function fittedTable(cli: Cli, [title = '', ...head]: readonly string[], rows: readonly TextRow[]): string {
  const window = windowColumns(cli);
  const emphasise = coloured(cli.stdout, cli.env);
  const widths = head.map((name, at) => Math.max(name.length, ...rows.map(({ cells }) => columnsOf(cells[at]!))));
  const left = window === Infinity ? pipedTextColumns : widths.reduce((rest, width) => rest - width - 3, window - 4);
  const columns = Math.max(left, textColumnsMin);
  const texts = rows.map(({ text, words }) => excerpt(text, { columns, words, emphasise })[0]!);
  const textWidth = Math.max(title.length, ...texts.map(shownColumns));
  if (textWidth > left) return rows.map((row) => stacked(row, head, window, emphasise)).join('\n\n');
  const all = [textWidth, ...widths];
  const rule = (start: string, joint: string, end: string): string =>
    start + all.map((width) => '─'.repeat(width + 2)).join(joint) + end;
  const line = (cells: readonly string[]): string =>
    `│ ${cells.map((cell, at) => cell + ' '.repeat(all[at]! - shownColumns(cell))).join(' │ ')} │`;
  return [
    rule('┌', '┬', '┐'),
    line([title, ...head]),
    rule('├', '┼', '┤'),
    ...rows.map(({ cells }, at) => line([texts[at]!, ...cells])),
    rule('└', '┴', '┘'),
  ].join('\n');
}

function shownColumns(text: string): number {
  return columnsOf(stripVTControlCharacters(text));
}

/** The text, and below it the other cells with their names, as many in a line as fit. */
function stacked({ text, words, cells }: TextRow, head: readonly string[], window: number, emphasise: boolean): string {
  const columns = window - 2;
  const details: string[] = [];
  for (const [at, cell] of cells.entries()) {
    if (cell === '') continue;
    const named = `${head[at]}: ${cell}`;
    const joined = `${details.at(-1)}  ${named}`;
    if (details.length > 0 && columnsOf(joined) <= columns) details[details.length - 1] = joined;
    // An id that fits a line by itself stays in one piece.
    else if (columnsOf(named) > columns && columnsOf(cell) <= columns) details.push(`${head[at]}:`, cell);
    else details.push(...excerpt(named, { columns, lines: Infinity }));
  }
  return [
    ...excerpt(text, { columns: window, lines: stackedLinesMax, words, emphasise }),
    ...details.map((detail) => `  ${emphasise ? styled('dim', detail) : detail}`),
  ].join('\n');
}
