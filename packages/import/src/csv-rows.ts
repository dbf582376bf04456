/** Finds the separator and the header of a table, and splits it into rows. */
import { CsvError, parse, type Options } from 'csv-parse/sync';
import { rolesOf, rolesWithTitleOnly, type Roles } from './columns.js';

export interface CsvHeader extends Roles {
  readonly separator: string;
  /** Counts from 1. */
  readonly line: number;
  readonly names: readonly string[];
}

/** `cells` is undefined for a row with a quote that is never closed. */
export interface CsvRow {
  readonly line: number;
  readonly cells: readonly string[] | undefined;
}

const separators = [',', ';', '\t', '|'];
/** Titles and blank rows may come first. */
const linesBeforeHeaderMax = 30;

/** The first row with a column of content. */
export function csvHeaderOf(text: string, textNames?: readonly string[]): CsvHeader | undefined {
  return headerBy(text, (names) => rolesOf(names, textNames), textNames !== undefined);
}

/** The first row with a column of titles. */
export function titlesHeaderOf(text: string): CsvHeader | undefined {
  return headerBy(text, rolesWithTitleOnly);
}

/** Whether most of the first rows have the same cells between tabs, as in the text files that spreadsheets save. */
export function isTabbed(text: string): boolean {
  const lines = text.split('\n', linesBeforeHeaderMax);
  if (filledIn(lines[0]!, '\t') < 2) return false;
  const widths = Array.from(csvRows(lines.join('\n').replace(/\n+$/, ''), '\t', 1), ({ cells }) => cells?.length);
  const alike = widths.filter((width) => width === widths[0]);
  return alike.length > 1 && 2 * alike.length > widths.length;
}

/**
 * A row of a single cell, which may be the title of the table, counts only if there is no other.
 *
 * @param isNamed Whether the user has named the columns, so that a row which has them is no data.
 */
function headerBy(
  text: string,
  findRoles: (names: readonly string[]) => Roles,
  isNamed = false,
): CsvHeader | undefined {
  const lines = text.split('\n', linesBeforeHeaderMax);
  const declared = /^"?sep=(.)/i.exec(text)?.[1];
  const candidates = lines.flatMap((line, index) =>
    (declared === undefined ? separators : [declared])
      .map((separator) => {
        const names = (cellsOfLine(line, separator) ?? []).map((name) => name.trim());
        return { separator, line: index + 1, names, ...findRoles(names) };
      })
      .filter(({ columns }) => columns.content !== undefined)
      .filter(({ names }) => isNamed || !isData(line, names, lines.slice(declared === undefined ? 0 : 1, index)))
      .sort((a, b) => b.names.length - a.names.length),
  );
  const isWide = ({ names }: CsvHeader): boolean => names.filter((name) => name !== '').length > 1;
  const [first] = candidates;
  // Below a header that says `content`, a row such as `a note, text` is data.
  if (first?.names[first.columns.content!] === 'content') return first;
  return candidates.find(isWide) ?? first;
}

/** Only captions stand above a header. Below a row that is as wide, a cell such as `note` is a value. */
function isData(line: string, names: readonly string[], above: readonly string[]): boolean {
  const written = above.filter(hasWords);
  if (names.length === 1 && written.length > 1) return true;
  // A caption such as `Exported by,Ann` may be set off from a table of two columns.
  const isSetOff = !hasWords(above.at(-1) ?? '');
  return separators.some((separator) => {
    if (!line.includes(separator)) return false;
    const width = Math.max(filledIn(line, separator), isSetOff ? 3 : 2);
    return written.some((row) => widthOfHeader(row, separator) >= width);
  });
}

const hasWords = (line: string): boolean => /[\p{L}\d]/u.test(line) && !line.startsWith('```');

function filledIn(line: string, separator: string): number {
  return (cellsOfLine(line, separator) ?? []).filter((cell) => cell !== '').length;
}

/** A first column that numbers the rows may have no name. */
function widthOfHeader(line: string, separator: string): number {
  const filled = filledIn(line, separator);
  return filled > 1 && line.startsWith(separator) ? filled + 1 : filled;
}

/** The rows of `text`, which begins at line `firstLine`. A row with a misplaced quote is read as one line. */
export function* csvRows(text: string, separator: string, firstLine: number): Generator<CsvRow> {
  const bytes = Buffer.from(text);
  let line = firstLine;
  for (let start = 0; start < bytes.length;) {
    const rows: CsvRow[] = [];
    const from = start;
    const keep: Options['on_record'] = (cells: string[], { bytes: read }) => {
      rows.push({ line, cells });
      for (; start < from + read; start++) if (bytes[start] === 0x0a) line += 1;
      return null;
    };
    const isComplete = tryParse(bytes.subarray(from), { delimiter: separator, on_record: keep }) !== undefined;
    yield* rows;
    if (isComplete) return;
    const end = bytes.indexOf(0x0a, start) + 1 || bytes.length;
    yield { line: line++, cells: cellsOfLine(bytes.toString('utf8', start, end), separator) };
    start = end;
  }
}

function cellsOfLine(line: string, separator: string): readonly string[] | undefined {
  const rows = tryParse(line, { delimiter: separator }) ?? tryParse(line, { delimiter: separator, relax_quotes: true });
  return rows && (rows[0] ?? []);
}

function tryParse(input: Buffer | string, options: Options): string[][] | undefined {
  try {
    return parse(input, { ...options, trim: true, relax_column_count: true, record_delimiter: '\n' });
  } catch (error) {
    if (error instanceof CsvError) return undefined;
    throw error;
  }
}
