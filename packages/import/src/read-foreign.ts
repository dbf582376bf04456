/** JSON records of no known product, and Engram's own with fields that a node would refuse. */
import { describeValue, isMemoryId, parseRfc3339 } from '@engram/kernel/internal/core';
import { firstOf } from '@engram/common/missing';
import { indexOfName, rolesOf, rolesOfCard, rolesWithTitleOnly } from './columns.js';
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { fittingFields, isNested, keyOfColumn } from './fitting-fields.js';
import { readEngram } from './read-engram.js';
import { joinedParts } from './readable-text.js';
import { rowOf, type Table } from './rows.js';
import { fittingTags, splitTags } from './tags.js';
import { localOf, readTime, unclearTime } from './times.js';

const isString = (value: unknown): boolean => typeof value === 'string';
const always = (): boolean => true;

/** Engram's fields, each with the values that are meant as that field in another product's record. */
const engramFields = new Map<string, (value: unknown) => boolean>(
  Object.entries({
    content: always,
    tags: (value: unknown) => isString(value) || (Array.isArray(value) && value.every(isString)),
    when: always,
    id: isMemoryId,
    key: isText,
    memory_space: isString,
    metadata: isObject,
    confidence: (value: unknown) => typeof value === 'number' && value >= 0 && value <= 1,
    embedding: Array.isArray,
    stored_at: always,
    durability: always,
    superseded: always,
  }),
);

/** Whether the record can be sent as it is. The node judges the values of its fields. */
export function hasEngramForm(record: Fields): boolean {
  const { id, tags, when } = record;
  return (
    Object.entries(record).every(([key, value]) => engramFields.has(key) && (value !== null || key === 'id')) &&
    typeof id !== 'number' &&
    typeof tags !== 'string' &&
    (when === undefined || (typeof when === 'string' && parseRfc3339(when) !== undefined))
  );
}

/** A record with `content`. A null is an absent field, and what fits none of Engram's fields becomes metadata. */
export function* readWithOtherFields(place: string, record: Fields): Generator<Entry> {
  const present = Object.entries(record).filter(([, value]) => value !== null);
  const fits = ([key, value]: [string, unknown]): boolean => engramFields.get(key)?.(value) === true;
  const { when, tags, metadata: given, ...fields } = Object.fromEntries(present.filter(fits));
  const others = present.filter((pair) => !fits(pair));
  if (others.length > 0) {
    const names = others.map(([key]) => key);
    yield remark('fields that a memory does not have are kept in its metadata', `${place}: ${firstOf(names, 5)}`);
  }
  const time = readTime(when);
  if (time.kind === 'time') {
    if (time.assumption !== undefined) yield remark(time.assumption, place);
    fields['when'] = time.iso;
  } else if (when !== undefined && when !== '') {
    yield remark(unclearTime('when'), `${place}: ${describeValue(when)}`);
    others.push(['when', when]);
    fields['content'] = `${String(fields['content'])} (when: ${isString(when) ? String(when) : JSON.stringify(when)})`;
  }
  if (tags !== undefined) fields['tags'] = yield* fittingTags(place, splitTags(tags));
  const metadata: Record<string, unknown> = { ...(given as Fields | undefined) };
  for (const [name, value] of others) metadata[name in metadata ? `column ${name}` : keyOfColumn(name)] = value;
  const fitting = yield* fittingFields(place, { ...fields, ...(Object.keys(metadata).length > 0 && { metadata }) });
  yield {
    ...readEngram(place, fitting, fitting),
    ...(time.kind === 'time' && { localTimes: { when: localOf(time) } }),
  };
}

/** Whether the record has a field that makes a text. */
export function hasText(record: Fields, textNames?: readonly string[]): boolean {
  return tableOf(record, textNames).table.columns.content !== undefined;
}

/** Whether it is more than the description of its lists, as the `desc` of a board is. */
export function hasMainText(record: Fields, textNames?: readonly string[]): boolean {
  const { table, isCard } = tableOf(record, textNames);
  return table.columns.content !== undefined && !isCard;
}

/** Whether the record has every field that the user has named. */
export function hasAllNamed(record: Fields, textNames: readonly string[]): boolean {
  return tableOf(record, textNames).table.textColumns?.length === textNames.length;
}

/** Reads a record like a row whose columns are its fields. */
export function* readAsRow(place: string, record: Fields, textNames?: readonly string[]): Generator<Entry> {
  const { table, values } = tableOf(record, textNames);
  if (table.columns.content === undefined) {
    const wanted = textNames === undefined ? '`content`' : describeValue(textNames.join(','));
    const reason = `has no text in ${wanted}; name the fields that have it with --text-columns`;
    return yield { ...failure(place, `${reason} (its fields: ${firstOf(Object.keys(record), 10)})`), cause: reason };
  }
  if (textNames !== undefined && table.textColumns!.length < textNames.length)
    yield remark('a record lacks a field that --text-columns names', place);
  const row = yield* rowOf(place, values, table);
  yield row;
}

function tableOf(record: Fields, textNames?: readonly string[]): { table: Table; values: unknown[]; isCard: boolean } {
  const inner = (textNames ?? []).filter((name) => name.includes('.') && !(name in record));
  const joined = joinedParts(record['text']);
  const fields = joined === undefined ? record : { 'parts of text': record['text'], ...record, text: joined };
  const pairs = [...Object.entries(fields), ...inner.map((path) => [path, valueAt(record, path)] as const)].filter(
    ([, value]) => value !== null && value !== undefined,
  );
  const names = pairs.map(([name]) => name);
  const values = pairs.map(([, value]) => value);
  // An object is the text or the time only at the user's wish.
  const eligible = pairs.map(([name, value]) => (isNested(value) && !mayBeNested.test(name) ? '' : name));
  const named = textNames?.filter((wanted) => indexOfName(names, wanted) !== -1);
  const usual = named === undefined ? rolesOf(eligible) : rolesOf(names, named);
  const roles = named === undefined && usual.columns.content === undefined ? rolesWithTitleOnly(eligible) : usual;
  const isCard = named === undefined && roles.columns.content === undefined;
  const columns = { names, keys: names.map(keyOfColumn), dateOrder: undefined };
  return { table: { ...(isCard ? rolesOfCard(eligible) : roles), ...columns }, values, isCard };
}

export const mayBeNested = /^(metadata|tags|labels|categories)$/i;

/** Such as `fields.summary`. */
function valueAt(record: Fields, path: string): unknown {
  return path.split('.').reduce<unknown>((value, key) => (isObject(value) ? value[key] : undefined), record);
}
