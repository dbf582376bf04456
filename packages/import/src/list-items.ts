/** The items that a record lists, such as those of a checklist, or its comments. */
import { itemTextNames, plainName } from './columns.js';
import { isObject, isText, type Fields } from './entries.js';

/** Such as `Tent (isChecked), Stove`. Empty unless the value is a list whose objects have a text. */
export function itemsText(value: unknown): string {
  if (!Array.isArray(value)) return '';
  const texts = value.map((item) => (isObject(item) ? itemText(item) : isText(item) ? item : itemsText(item)));
  return texts.filter(isText).join(', ');
}

function itemText(item: Fields): string {
  const fields = Object.entries(item);
  const texts = fields.filter(([name]) => itemTextNames.includes(plainName(name))).map(([, value]) => value);
  const own = texts.filter(isText).join(': ');
  const flags = own === '' ? [] : fields.filter(([, value]) => value === true).map(([name]) => name);
  const details = [...flags, ...Object.values(item).map(itemsText)].filter(isText).join(', ');
  return own === '' || details === '' ? own + details : `${own} (${details})`;
}
