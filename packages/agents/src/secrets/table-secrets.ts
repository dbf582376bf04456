/** Passwords in a table of Markdown, in a column or a row that has their name. */
import { isPlaceholder, isReference, isWord, looksChosen } from './labelled-secrets.js';
import type { Secret } from './secret.js';
import { looksLikePassword } from './spoken-secrets.js';

interface Cell {
  /** Without the marks of code or emphasis. */
  readonly text: string;
  readonly start: number;
}

const name = /pass(?:word|wd|phrase|wort)|kennwort|\bpwd\b/i;
const bareName = new RegExp(`^(?:${name.source})s?:?$`, 'i');
/** Such as "Admin password", but also "Needs password". */
const longerName = new RegExp(`^[\\w .-]{1,30}(?:${name.source})s?:?$`, 'i');
const delimiter = /^:?-+:?$/;

export function tableSecrets(text: string): Secret[] {
  if (!text.includes('|') || !name.test(text)) return [];
  const found: Cell[] = [];
  let header: readonly Cell[] = [];
  let above: readonly Cell[] = [];
  for (const { 0: line, index } of text.matchAll(/^.*(?:\r\n)?/gm)) {
    const cells = line.includes('|') ? cellsOf(line, index) : [];
    if (cells.length === 0) header = [];
    else if (header.length === 0 && cells.every((cell) => delimiter.test(cell.text))) header = above;
    else
      for (const [column, cell] of cells.entries())
        if (isPassword(cell.text, header[column]?.text, cells[column - 1]?.text)) found.push(cell);
    above = cells;
  }
  return found.map(({ text: value, start }) => ({ kind: 'password', start, end: start + value.length }));
}

/** What stands before the first bar is no cell if it is blank, or names the speaker of a chat. */
function cellsOf(line: string, offset: number): Cell[] {
  const from = /^(?:(?:User|Assistant):)?[ \t>]*\|/.exec(line)?.[0].length ?? 0;
  const row = line.slice(from).trimEnd();
  return Array.from(row.matchAll(/(?<=^|\|)(?!$)[^|]*(?:(?<=\\)\|[^|]*)*/g), ({ 0: cell, index }) => {
    const text = cell.trim().replace(/^(`|\*\*)(.+)\1$/, '$2');
    return { text, start: offset + from + index + cell.indexOf(text) };
  });
}

function isPassword(text: string, columnName = '', cellBefore = ''): boolean {
  if (!/^\S{4,200}$/.test(text) || !/[\p{L}\d]/u.test(text) || isReference.test(text)) return false;
  if (bareName.test(columnName)) return looksChosen(text) || !(isWord(text) || isPlaceholder(text));
  return (
    [columnName, cellBefore].some((each) => bareName.test(each) || longerName.test(each)) && looksLikePassword(text)
  );
}
