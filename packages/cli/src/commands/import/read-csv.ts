/** Tables: a memory for each row. Columns without a role follow its text, and are also metadata. */
import { describeValue, isMemoryId } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { csvHeaderOf, csvRows, plainName, type CsvHeader, type Role } from './csv-rows.js';
import { failure, isObject, remark, type Entry } from './entries.js';
import { rowIdOf } from './ids.js';
import { parseJson } from './json-values.js';
import { hasExpired } from './lifetimes.js';
import { joinLines } from './line-faults.js';
import { fittingTags, splitTags } from './tags.js';
import type { Text } from './text.js';
import { dateOrderOf, readTime, zoneAssumed, type DateOrder } from './times.js';
import { Unreadable } from './unreadable.js';

interface Table extends CsvHeader {
  /** The key in the metadata for each column. */
  readonly keys: readonly string[];
  readonly dateOrder: DateOrder | undefined;
}

/** @throws Unreadable for a table without a column of content */
export async function* readCsv(text: Text, textColumns?: string): AsyncGenerator<Entry> {
  const whole = yield* joinLines(await text.whole());
  if (whole.trim() === '') return;
  const header = csvHeaderOf(
    whole,
    textColumns?.split(',').map((name) => name.trim()),
  );
  const lines = whole.replace(/^```\w*(\n.*\n)```\s*$/s, '$1').split('\n');
  if (header === undefined)
    throw new Unreadable(
      text.name,
      `${textColumns === undefined ? 'has no column of content' : `lacks a column of ${describeValue(textColumns)}`}; its first row is ${describeValue(lines.find((line) => line.trim() !== ''))}`,
      'Name the columns that have the text of the memories as in the header row, such as --text-columns Title,Author.',
    );
  for (const [index, line] of lines.slice(0, header.line - 1).entries())
    if (/[\p{L}\d]/u.test(line) && !/^"?sep=/i.test(line))
      yield remark('a row above the header was left out', `line ${index + 1}`);
  if (header.names.includes('key'))
    yield remark('the column key replaces no earlier value; to update by key, import JSON Lines');
  // With one column, a comma is part of the text.
  const separator = header.names.length === 1 ? '\0' : header.separator;
  const rows = [...csvRows(lines.slice(header.line).join('\n'), separator, header.line + 1)];
  const { when = -1, expires = -1 } = header.columns;
  const dates = rows.flatMap(({ cells }) => [cells?.[when] ?? '', cells?.[expires] ?? '']);
  const table = { ...header, keys: keysOf(header.names), dateOrder: dateOrderOf(dates) };
  const last = rows.findLast(({ cells }) => cells?.some((cell) => cell !== ''));
  for (const { line, cells } of rows) {
    const isBlank = cells?.every((cell) => cell.trim() === '');
    // Files that were joined repeat their header.
    if (isBlank || (cells && header.names.every((name, index) => name === cells[index]))) continue;
    if (cells === undefined) yield failure(`line ${line}`, 'has a quote that is not closed');
    else if (line === last?.line && isTotal(cells)) yield remark('a row of totals was left out', `line ${line}`);
    else yield* readRow(`line ${line}`, cells.map(withoutFormula), table);
  }
}

function* readRow(place: string, cells: readonly string[], table: Table): Generator<Entry> {
  const { names, columns, keys } = table;
  if (cells.slice(names.length).some((cell) => cell !== ''))
    return yield failure(
      place,
      `has ${cells.length} cells, the header ${names.length}; put text with ${JSON.stringify(table.separator)} in quotes`,
    );
  const used = new Set<number | undefined>();
  /** The value of a role. A cell that does not fit its role stays in the metadata. */
  const take = <T>(role: Role, read: (cell: string) => T | undefined): T | undefined => {
    const cell = cells[columns[role] ?? -1] ?? '';
    const value = cell.trim() === '' ? undefined : read(cell);
    if (value !== undefined) used.add(columns[role]);
    return value;
  };
  const body = take('content', String) ?? '';
  const title = cells[columns.title ?? -1]?.trim() ?? '';
  const main = title === body ? body : [title, body].filter((text) => text !== '').join(': ');
  const times: Partial<Record<Role, string>> = {};
  for (const role of ['when', 'expires'] as const) {
    const cell = cells[columns[role] ?? -1] ?? '';
    if (/^(|-|n\/?a|null|none|nan|never)$/i.test(cell)) continue;
    const time = readTime(cell, table.dateOrder);
    if (time.kind !== 'time') {
      const fault = time.kind === 'ambiguous' ? 'has no clear order of day and month' : 'is not a date';
      const fix = 'write it like 2024-01-31, or rename the column to keep it as text';
      return yield failure(place, `${names[columns[role]!]} ${describeValue(cell)} ${fault}; ${fix}`);
    }
    if (time.has === 'clock') yield remark(zoneAssumed, place);
    times[role] = take(role, () => time.iso)!;
  }
  const tags = yield* fittingTags(place, take('tags', splitTags) ?? []);
  if (hasExpired(times.expires, tags)) return yield { kind: 'expired' };
  // Row numbers repeat from file to file, so they cannot be ids.
  const id = take('id', (cell) => (isMemoryId(cell) && !/^[\d.]+$/.test(cell) ? cell : undefined));
  const optional = {
    memory_space: take('space', String),
    confidence: take('confidence', readShare),
    embedding: take('embedding', (cell) => jsonIn(cell, Array.isArray)),
    when: times.when,
  };
  if (optional.confidence === undefined && cells[columns.confidence ?? -1])
    yield remark('a confidence that is not a number from 0 to 1 is only kept in the metadata', place);
  const given = take('metadata', (cell) => jsonIn(cell, isObject));
  const others = keys.map((key, index) => [key, used.has(index) ? '' : (cells[index] ?? '')] as const);
  const metadata = {
    ...given,
    ...Object.fromEntries(others.filter(([, cell]) => cell !== '')),
    ...(times.expires !== undefined && { [metadataKeys.expiresAt]: times.expires }),
  };
  // Recall does not search metadata.
  const shown = table.textColumns?.slice(1) ?? [...keys.keys()].filter((at) => !used.has(at) && isShown(at, table));
  const details = shown.flatMap((at) => (cells[at]?.trim() ? [`${keys[at]}: ${cells[at]}`] : [])).join('; ');
  const content = main === '' || details === '' ? main + details : `${main} (${details})`;
  if (content === '') return yield failure(place, `has no text in the column ${names[columns.content!]}`);
  const fields = { content, tags, ...optional, ...(Object.keys(metadata).length > 0 && { metadata }) };
  // The metadata has the details, so the id is the one that release 0.2.0 gave the row.
  const earlierFields = { ...fields, content: main || content };
  const draft = {
    kind: 'draft',
    place,
    fields,
    id: id ?? rowIdOf(earlierFields),
    isDerived: id === undefined,
  } as const;
  yield { ...draft, ...(earlierFields.content !== content && { earlierFields }) };
}

/** Not a column whose cell did not fit its role, nor the time of the last change, which is no part of a row's id. */
function isShown(column: number, { columns, names }: Table): boolean {
  return (
    !Object.values(columns).includes(column) && !/^(last)?(updated|modified|edited)/.test(plainName(names[column]!))
  );
}

function isTotal(cells: readonly string[]): boolean {
  const [label = '', ...sums] = cells.filter((cell) => cell !== '');
  return /^(grand )?(totals?|sum):?$/i.test(label) && sums.length > 0 && sums.every((cell) => !/\p{L}/u.test(cell));
}

function keysOf(names: readonly string[]): readonly string[] {
  const reserved: readonly string[] = Object.values(metadataKeys);
  return names.map((name, index) => {
    if (name === '' || names.indexOf(name) < index) return `${name || 'column'} ${index + 1}`;
    return reserved.includes(name.toLowerCase()) ? name.toLowerCase() : name;
  });
}

/** `="007"` is how exports keep a spreadsheet from making a number of a text. */
function withoutFormula(cell: string): string {
  return /^="([^"]*)"$/.exec(cell)?.[1] ?? cell;
}

/** `0.8`, `0,8` or `80%`. */
function readShare(cell: string): number | undefined {
  const [, digits, percent] = /^(\d*[.,]?\d+(?:e[+-]?\d+)?)\s?(%)?$/i.exec(cell.slice(0, 40)) ?? [];
  const share = Number(digits?.replace(',', '.')) / (percent === undefined ? 1 : 100);
  return share <= 1 ? share : undefined;
}

function jsonIn<T>(cell: string, fits: (value: unknown) => value is T): T | undefined {
  const parsed = parseJson(cell);
  return !(parsed instanceof SyntaxError) && fits(parsed.value) ? parsed.value : undefined;
}
