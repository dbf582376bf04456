/** Recall does not search the metadata, where the nested values of another product's record go. */
import { firstOf } from '@engram/common/missing';
import { isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { isNested } from './fitting-fields.js';
import { itemsText } from './list-items.js';

const unsearchable =
  'text of a record is in a nested field, which recall does not search; name it in --text-columns to add it to the text';

/** Adds a remark to the entries of a record if its memory lacks the items of a list, or most of its text. */
export function* withNestedTextNoted(record: Fields, entries: Iterable<Entry>): Generator<Entry> {
  for (const entry of entries) {
    yield entry;
    if (entry.kind !== 'draft') continue;
    const { content, metadata } = entry.fields;
    const fields = Object.keys(isObject(metadata) ? metadata : {}).filter(
      (name) => typeof record[name] === 'object' && name !== 'metadata',
    );
    const lists = isText(record['content']) ? fields.filter((name) => hasItems(record[name])) : [];
    const nested = fields
      .map((name) => ({ name, characters: proseCharactersIn(record[name]) }))
      .filter(({ characters }) => characters > 0);
    const total = nested.reduce((sum, { characters }) => sum + characters, 0);
    const longest = nested.sort((a, b) => b.characters - a.characters).map(({ name }) => name);
    const names = total > String(content).length ? longest : lists;
    if (names.length > 0) yield remark(unsearchable, `${entry.place}: ${firstOf(names, 3)}`);
  }
}

const hasItems = (value: unknown): boolean => isNested(value) && itemsText(value) !== '';

/** Ids, times and links do not count. Some languages have no spaces between words. */
function proseCharactersIn(value: unknown): number {
  if (typeof value === 'string') return /[^!-~]/.test(value) ? value.length : 0;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.values(value).reduce((sum: number, child) => sum + proseCharactersIn(child), 0);
}
