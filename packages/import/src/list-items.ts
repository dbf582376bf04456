/** The items that a record lists, such as those of a checklist, or its comments. */
import { itemTextNames, plainName } from './columns.js';
import { isObject, isText, type Fields } from './entries.js';

/** Such as `Tent (isChecked), Stove`. Empty unless the value is a list whose objects have a text. */
export function itemsText(value: unknown): string {
  if (!Array.isArray(value)) return '';
  const texts = value.map((item) => (isObject(item) ? itemText(item) : isText(item) ? item : itemsText(item)));
  return texts.filter(isText).join(', ');
}

/** Whether a list has a text once more, in parts of several types, as messages have it beside their plain text. */
export function repeatsText(value: unknown, text: string): boolean {
  const isPart = (item: unknown): boolean => typeof item === 'string' || (isObject(item) && isText(item['type']));
  if (!Array.isArray(value) || !value.every(isPart)) return false;
  const words = new Set(itemsText(value).split(/[\s,]+/));
  return words.values().every((word) => text.includes(word));
}

function itemText(item: Fields): string {
  const fields = Object.entries(item);
  const texts = fields.filter(([name]) => itemTextNames.includes(plainName(name))).map(([, value]) => value);
  const own = texts.filter(isText).join(': ');
  const flags = own === '' ? [] : fields.filter(([, value]) => value === true).map(([name]) => name);
  const details = [...flags, ...Object.values(item).map(itemsText)].filter(isText).join(', ');
  return own === '' || details === '' ? own + details : `${own} (${details})`;
}
