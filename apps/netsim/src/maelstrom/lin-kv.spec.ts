import { expect, test } from 'vitest';
import { parseRequest, perform } from './lin-kv.js';
import { keyLengthMax, keysMax, valueLengthMax } from './table.js';

test.each([
  [{ type: 'read', key: 1 }, { type: 'read_ok', value: 2 }, '2'],
  [{ type: 'read', key: '1' }, { code: 20 }, '2'],
  [{ type: 'write', key: 1, value: null }, { type: 'write_ok' }, 'null'],
  [{ type: 'cas', key: 1, from: 2, to: 3 }, { type: 'cas_ok' }, '3'],
  [{ type: 'cas', key: 1, from: 4, to: 3 }, { code: 22 }, '2'],
  [{ type: 'cas', key: 9, from: 2, to: 3 }, { code: 20 }, '2'],
])('%j is answered with %j', (body, answer, value) => {
  const table = new Map([['1', '2']]);
  expect(perform(parseRequest(body)!, table)).toMatchObject(answer);
  expect([...table]).toEqual([['1', value]]);
});

test('a full table takes writes only to the keys that it has', () => {
  const table = new Map(Array.from({ length: keysMax - 1 }, (_, key) => [String(key), '0']));
  const answers = ['last', 'more', 'last'].map((key) => perform({ kind: 'write', key, value: '1' }, table));
  expect(answers).toMatchObject([{ type: 'write_ok' }, { code: 11 }, { type: 'write_ok' }]);
});

test.each([
  ['read', 'key', keyLengthMax],
  ['write', 'value', valueLengthMax],
  ['cas', 'from', valueLengthMax],
  ['cas', 'to', valueLengthMax],
])('a %s needs `%s`, of at most %i characters with its quotes', (type, field, most) => {
  const kindWith = (text) => parseRequest({ type, key: 1, from: 1, to: 1, [field]: text })?.kind;
  expect([undefined, 'x'.repeat(most - 2), 'x'.repeat(most - 1)].map(kindWith)).toEqual([undefined, type, undefined]);
});
