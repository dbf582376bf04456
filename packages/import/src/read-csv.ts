/** Tables: a memory for each row. */
import { describeValue } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { releasedRolesOf } from './columns.js';
import { csvHeaderOf, csvRows, titlesHeaderOf } from './csv-rows.js';
import { failure, remark, resultOf, type Draft, type Entry } from './entries.js';
import { keyOfColumn } from './fitting-fields.js';
import { joinLines } from './line-faults.js';
import { rowOf, type Table } from './rows.js';
import type { Text } from './text.js';
import { dateOrderOf } from './times.js';
import { Unreadable } from './unreadable.js';

const separatorLine = /^"?sep=/i;
const describingKeys = [metadataKeys.source, metadataKeys.writtenBy];

/** A column whose name is close to one of these may be meant to have its effect. */
const exactEffects = [
  ['expires', 'expires_at lets rows expire'],
  ['id', 'id sets the ids of rows'],
  ['space', 'memory_space sets the space of rows'],
  ['metadata', 'metadata sets the metadata of rows'],
] as const;

/** @throws Unreadable for a table without a column of content */
export async function* readCsv(text: Text, textNames?: readonly string[]): AsyncGenerator<Entry> {
  const whole = yield* joinLines(await text.whole());
  if (whole.trim() === '') return;
  const header = csvHeaderOf(whole, textNames) ?? (textNames === undefined ? titlesHeaderOf(whole) : undefined);
  const lines = whole.replace(/^```\w*(\n.*\n)```\s*$/s, '$1').split('\n');
  if (header === undefined)
    throw new Unreadable(
      text.name,
      `${textNames === undefined ? 'has no column of content' : `lacks a column of ${describeValue(textNames.join(','))}`}; its first row is ${describeValue(lines.find((line) => line.trim() !== '' && !separatorLine.test(line)))}`,
      'Name the columns that have the text of the memories as in the header row, such as --text-columns Title,Author. If the header is a later row, delete the rows above it.',
    );
  for (const [index, line] of lines.slice(0, header.line - 1).entries())
    if (/[\p{L}\d]/u.test(line) && !separatorLine.test(line))
      yield remark('a row above the header was left out', `line ${index + 1}`);
  if (header.names.includes('key'))
    yield remark('the column key replaces no earlier value; to update by key, import JSON Lines');
  // With one column, a comma is part of the text.
  const separator = header.names.length === 1 ? '\0' : header.separator;
  const rows = [...csvRows(lines.slice(header.line).join('\n'), separator, header.line + 1)];
  const { names } = header;
  const released = releasedRolesOf(names, textNames);
  const { when = -1, expires = -1 } = released.columns;
  for (const [role, effect] of exactEffects) {
    const column = released.columns[role];
    if (column === undefined || header.columns[role] !== undefined) continue;
    const isNumbered = role === 'id' && rows.every(({ cells }) => /^[\d.]*$/.test(cells?.[column] ?? ''));
    if (!isNumbered) yield remark(`the column ${names[column]} is kept as text; only one named ${effect}`);
  }
  const dateOrder = dateOrderOf(rows.flatMap(({ cells }) => [cells?.[when] ?? '', cells?.[expires] ?? '']));
  const table = { ...header, keys: keysOf(names, describingKeys).map(keyOfColumn), dateOrder };
  const formerTables: Table[] = [];
  if (released.columns.content !== undefined)
    formerTables.push({
      ...released,
      names,
      keys: keysOf(names, Object.values(metadataKeys)),
      dateOrder,
      isReleased: true,
    });
  // A shorter state of the file may not have shown the order of day and month.
  if (dateOrder !== undefined) formerTables.push({ ...table, dateOrder: undefined });
  const last = rows.findLast(({ cells }) => cells?.some((cell) => cell !== ''));
  for (const { line, cells } of rows) {
    const isBlank = cells?.every((cell) => cell.trim() === '');
    // Files that were joined repeat their header.
    if (isBlank || (cells && header.names.every((name, index) => name === cells[index]))) continue;
    if (cells === undefined) yield failure(`line ${line}`, 'has a quote that is not closed');
    else if (line === last?.line && isTotal(cells)) yield remark('a row of totals was left out', `line ${line}`);
    else if (cells.slice(names.length).some((cell) => withoutFormula(cell) !== ''))
      yield failure(
        `line ${line}`,
        `has ${cells.length} cells, the header ${names.length}; put text with ${JSON.stringify(header.separator)} in quotes`,
      );
    else yield* readRow(`line ${line}`, cells.map(withoutFormula), table, formerTables);
  }
}

function* readRow(
  place: string,
  cells: readonly string[],
  table: Table,
  formerTables: readonly Table[],
): Generator<Entry> {
  const row = yield* rowOf(place, cells, table);
  if (row.kind !== 'draft') return yield row;
  const spelled = ({ id, fields }: Draft): string => JSON.stringify([id, fields]);
  const formers = formerTables
    .map((former) => resultOf(rowOf(place, cells, former)))
    .filter((former) => former.kind === 'draft')
    .filter((former) => spelled(former) !== spelled(row));
  yield { ...row, ...(formers.length > 0 && { formers }) };
}

function isTotal(cells: readonly string[]): boolean {
  const [label = '', ...sums] = cells.filter((cell) => cell !== '');
  return /^(grand )?(totals?|sum):?$/i.test(label) && sums.length > 0 && sums.every((cell) => !/\p{L}/u.test(cell));
}

/** @param reserved The keys that a column has in any case of its name. */
function keysOf(names: readonly string[], reserved: readonly string[]): readonly string[] {
  return names.map((name, index) => {
    if (name === '' || names.indexOf(name) < index) return `${name || 'column'} ${index + 1}`;
    return reserved.includes(name.toLowerCase()) ? name.toLowerCase() : name;
  });
}

/** `="007"` is how exports keep a spreadsheet from making a number of a text. */
function withoutFormula(cell: string): string {
  return /^="([^"]*)"$/.exec(cell)?.[1] ?? cell;
}
