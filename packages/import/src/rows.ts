/** Makes a memory of a row of a table, or of a JSON record. Columns without a role follow its text, and are also metadata. */
import { describeValue, isMemoryId } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { plainName, type Role, type Roles } from './columns.js';
import { expiredEffect, tagsEffect } from './effects.js';
import {
  failure,
  isObject,
  remark,
  resultOf,
  type Draft,
  type Entry,
  type Expired,
  type Failure,
  type Fields,
} from './entries.js';
import { detailsText, fittingFields, isNested } from './fitting-fields.js';
import { rowIdOf } from './ids.js';
import { parseJson } from './json-values.js';
import { hasExpired } from './lifetimes.js';
import { itemsText, repeatsText } from './list-items.js';
import { readableText } from './readable-text.js';
import { fittingTags, splitTags, tagsIn, withoutEffects } from './tags.js';
import { localExpiryOf, localOf, readReleasedTime, readTime, unclearTime, type DateOrder } from './times.js';

export interface Table extends Roles {
  readonly names: readonly string[];
  /** The key in the metadata for each column. */
  readonly keys: readonly string[];
  readonly dateOrder: DateOrder | undefined;
  /** Whether rows are read as release 0.6.0 read them, in order to find what it has stored. */
  readonly isReleased?: boolean;
}

const noTime = /^(|-|n\/?a|null|none|nan|never)$/i;

/** @param values Texts, unless they are those of a JSON record. */
export function* rowOf(
  place: string,
  values: readonly unknown[],
  table: Table,
): Generator<Entry, Draft | Failure | Expired> {
  const { names, columns, keys, isReleased = false } = table;
  const cells = values.map((value) => (typeof value === 'string' ? value : JSON.stringify(value)));
  const used = new Set<number | undefined>();
  /** The value of a role. A cell that does not fit its role stays in the metadata. */
  const take = <T>(role: Role, read: (cell: string) => T | undefined): T | undefined => {
    const cell = cells[columns[role] ?? -1] ?? '';
    const value = cell.trim() === '' ? undefined : read(cell);
    if (value !== undefined) used.add(columns[role]);
    return value;
  };
  /** The columns whose role has left their cells as text. */
  const asText = new Set<number | undefined>();
  const body = take('content', String) ?? '';
  const title = cells[columns.title ?? -1]?.trim() ?? '';
  const main = title === body ? body : [title, body].filter((text) => text !== '').join(': ');
  const times: Partial<Record<Role, string>> = {};
  const localTimes: Partial<Record<Role, string>> = {};
  for (const role of ['when', 'expires'] as const) {
    const cell = cells[columns[role] ?? -1] ?? '';
    if (noTime.test(cell)) continue;
    const time = (isReleased ? readReleasedTime : readTime)(cell, table.dateOrder);
    if (time.kind === 'time') {
      if (time.assumption !== undefined) yield remark(time.assumption, place);
      times[role] = take(role, () => time.iso)!;
      localTimes[role] = role === 'when' ? localOf(time) : localExpiryOf(time);
    } else if (isReleased) return failure(place, 'has no clear time');
    else {
      yield remark(unclearTime(names[columns[role]!]!), `${place}: ${describeValue(cell)}`);
      asText.add(columns[role]);
    }
  }
  const tagsValue = values[columns.tags ?? -1];
  const found = yield* fittingTags(
    place,
    isNested(tagsValue)
      ? splitTags(Array.isArray(tagsValue) && tagsValue.map(nameOf))
      : yield* tagsIn(place, 'the tags', tagsValue),
  );
  const areOwnTags = isReleased || names[columns.tags ?? -1] === 'tags';
  const { tags, labels } = yield* withoutEffects(place, found, areOwnTags ? found : []);
  if (areOwnTags && tags.length > 0) yield remark(tagsEffect, place);
  if (tags.length < found.length) asText.add(columns.tags);
  else if (!isNested(tagsValue)) take('tags', String);
  if (!isReleased && hasExpired(localTimes.expires)) {
    yield remark(expiredEffect, place);
    return { kind: 'expired' };
  }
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
  const others = keys.map((key, index) => [key, used.has(index) ? '' : (values[index] ?? '')] as const);
  for (const [key, value] of others)
    if (value !== '' && given?.[key] !== undefined && given[key] !== value)
      yield remark(`${JSON.stringify(key)} in the metadata was left out, because a column has that name`, place);
  const metadata = {
    ...given,
    ...Object.fromEntries(others.filter(([, value]) => value !== '')),
    ...(times.expires !== undefined && { [metadataKeys.expiresAt]: times.expires }),
  };
  // Recall does not search metadata.
  const shown =
    table.textColumns?.slice(1) ??
    [...keys.keys()].filter((at) => !used.has(at) && !isNested(values[at]) && (asText.has(at) || isShown(at, table)));
  const details = shown.map((at) => [keys[at]!, values[at] ?? ''] as const);
  const content = withDetails(main, detailsText(details));
  if (content === '') return failure(place, `has no text in the column ${names[columns.content!]}`);
  const fields = { content, tags, ...optional, ...(Object.keys(metadata).length > 0 && { metadata }) };
  // The metadata has the details, so the id is the one that release 0.2.0 gave the row.
  const earlierFields = { ...fields, content: main || content };
  const derivedId = rowIdOf(earlierFields);
  const inText = [...shown, columns.title].map((at) => keys[at ?? -1]);
  const fitting = yield* fittingFields(place, fields, inText);
  let text = String(fitting['content']);
  // The id is made of the JSON of a nested value, and the memory has its words.
  if (values.some(isNested)) {
    const own = values[columns.content!];
    const readable = withDetails(isNested(own) ? readableText(own) : main, detailsText(details, readableText));
    const whole = resultOf(fittingFields(place, { ...fields, content: readable || content }, inText, readableText));
    const items = table.textColumns === undefined ? itemsIn(fitting, values, table, main) : '';
    text = withDetails(String(whole['content']), items);
  }
  return {
    kind: 'draft',
    place,
    fields: { ...fitting, content: text },
    ...(text !== fitting['content'] && { released: { content: fitting['content'] } }),
    id: id ?? derivedId,
    isDerived: id === undefined,
    derivedId,
    labels,
    localTimes,
    ...(earlierFields.content !== content && { earlierFields }),
  };
}

function withDetails(text: string, details: string): string {
  return text === '' || details === '' ? text + details : `${text} (${details})`;
}

/** The lists of objects that only the metadata has, as text. */
function itemsIn(
  { metadata = {} }: Fields,
  values: readonly unknown[],
  { keys, columns }: Table,
  text: string,
): string {
  const isList = (key: string, at: number): boolean =>
    isNested(values[at]) && at !== columns.tags && key in (metadata as Fields) && !repeatsText(values[at], text);
  return detailsText(keys.flatMap((key, at) => (isList(key, at) ? [[key, itemsText(values[at])] as const] : [])));
}

/** Not a column whose cell did not fit its role, nor the time of the last change, which is no part of a row's id. */
function isShown(column: number, { columns, names }: Table): boolean {
  return (
    !Object.values(columns).includes(column) && !/^(last)?(updated|modified|edited)/.test(plainName(names[column]!))
  );
}

/** A label of GitHub is an object. */
function nameOf(label: unknown): unknown {
  return isObject(label) ? label['name'] : label;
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
