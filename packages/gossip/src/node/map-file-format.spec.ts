import { expect, test } from 'vitest';
import { headerOf, lineOf, recordsOf } from './map-file-format.js';

const records = [
  ['records', 'thé', 1],
  ['records', 'milk', 2],
] as const;
const text = headerOf('map', 2) + records.map(([tree, key, value]) => lineOf(tree, key, `${value}`)).join('');

test.each([
  ['CRLF and a byte order mark', `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ['empty lines and trailing spaces', text.replaceAll('\n', ' \n\n')],
])('a file that an editor has saved with %s has all its records', (_form, edited) => {
  expect(recordsOf(Buffer.from(edited), 'map', 'map.map')).toEqual(records);
});
