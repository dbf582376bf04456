/** Recall does not search the metadata, where the nested values of another product's record go. */
import { firstOf } from '@engram/common/missing';
import { itemTextNames, plainName } from './columns.js';
import { isObject, remark, type Entry, type Fields } from './entries.js';
import { isNested } from './fitting-fields.js';

const unsearchable =
  'text of a record is in a nested field, which recall does not search; name it in --text-columns to add it to the text';

/** Adds a remark to the entries of a record if its memory lacks the items of a list, or most of its text. */
export function* withNestedTextNoted(record: Fields, entries: Iterable<Entry>): Generator<Entry> {
  for (const entry of entries) {
    yield entry;
    if (entry.kind !== 'draft') continue;
    const { content, tags = [], metadata } = entry.fields;
    const searched = textsIn([content, tags]).join('\n');
    const isMissing = (text: string): boolean => !searched.includes(text.trim());
    const fields = Object.keys(isObject(metadata) ? metadata : {}).filter(
      (name) => typeof record[name] === 'object' && name !== 'metadata',
    );
    const lists = fields.filter((name) => listedTexts(record[name]).some(isMissing));
    const nested = fields
      .map((name) => ({ name, characters: textsIn(record[name]).filter(isProse).filter(isMissing).join('').length }))
      .filter(({ characters }) => characters > 0);
    const total = nested.reduce((sum, { characters }) => sum + characters, 0);
    const longest = nested.sort((a, b) => b.characters - a.characters).map(({ name }) => name);
    const names = total > String(content).length ? longest : lists;
    if (names.length > 0) yield remark(unsearchable, `${entry.place}: ${firstOf(names, 3)}`);
  }
}

/** The texts in the lists of objects of a value, at any depth. */
function listedTexts(value: unknown, isListed = false, name = ''): readonly string[] {
  if (typeof value === 'string')
    return isListed && (isProse(value) || itemTextNames.includes(plainName(name))) ? [value] : [];
  if (Array.isArray(value)) return value.flatMap((item) => listedTexts(item, isListed || isNested(value), name));
  return isObject(value) ? Object.entries(value).flatMap(([key, child]) => listedTexts(child, isListed, key)) : [];
}

function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : [];
}

/** Ids, times and links are none. Some languages have no spaces between words. */
const isProse = (text: string): boolean => /[^!-~]/.test(text);
