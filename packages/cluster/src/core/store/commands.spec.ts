import { expect, test } from 'vitest';
import { anyVersion, execute, isStep, isTally, isWrite, numberIn, packNumber, sameExpiry, verbs } from './commands.js';
import { firstComeRoom } from './room.js';
import { never, rowOverheadBytes, Rows } from './rows.js';

test.each([
  ['set', { ttlMs: 5 }, 'done', [1, 8, 105]],
  ['set', { ttlMs: sameExpiry }, 'done', [1, 8, 200]],
  ['set', { key: 'expired', ttlMs: sameExpiry, ifVersion: 0 }, 'done', [1, 8, never]],
  ['set', { ifVersion: 3 }, 'done', [1, 8, never]],
  ['set', { ifVersion: 0 }, 'unmet', [2, 3, 200]],
  ['set', { value: 'x'.repeat(500) }, 'full', [2, 3, 200]],
  ['delete', {}, 'done', undefined],
  ['delete', { ifVersion: 4 }, 'unmet', [2, 3, 200]],
  ['delete', { key: 'expired' }, 'unmet', undefined],
  ['increment', { ttlMs: 5 }, 'done', [3, 8, 200]],
  ['increment', { key: 'expired', ttlMs: 5 }, 'done', [1, 8, 105]],
  ['increment', { value: 'some text' }, 'not-a-number', [2, 3, 200]],
  ['increment', { value: packNumber(2 ** 53 - 3) }, 'done', [2 ** 53 - 1, 8, 200]],
  ['increment', { value: packNumber(2 ** 53 - 2) }, 'out-of-range', [2, 3, 200]],
])('%s, case %#', (verb, more, outcome, after) => {
  const rows = new Rows();
  rows.set('key', { value: packNumber(2), version: 3, expiresAt: 200 });
  rows.set('expired', { value: packNumber(2), version: 4, expiresAt: 100 });
  const request = { verb, key: 'key', value: packNumber(1), ifVersion: anyVersion, ttlMs: never, ...more };
  const result = execute(request, { rows, now: 100, version: 7, makeRoom: firstComeRoom(200) });
  const row = rows.get(request.key, 100);
  expect(result).toMatchObject({ outcome, version: verb === 'increment' && outcome === 'done' ? 8 : 0 });
  expect(row && [numberIn(row.value), row.version, row.expiresAt]).toEqual(after);
});

test('in format 4, writes use up the room of their batch, and one that does not grow always fits', () => {
  const fits = firstComeRoom(rowOverheadBytes + 2);
  const present = { value: 'v' };
  expect([fits('k', 'vv'), fits('k', 'v'), fits('k', 'vv', present)]).toEqual([false, true, false]);
  expect(firstComeRoom(-1)('k', 'w', present)).toBe(true);
});

test('expired rows go block by block, and the first expiry follows', () => {
  const rows = new Rows();
  for (let at = 0; at < 768; at++) rows.set(`k${at}`, { value: '', version: 1, expiresAt: at < 10 ? 20 : 10 });
  const after = (now, count) => (rows.removeExpired(now, count), [rows.keys.length, rows.firstExpiry]);
  expect([after(9, 999), after(10, 256), after(10, 999), after(20, 1)].flat()).toEqual([
    768,
    10,
    512,
    10,
    10,
    20,
    0,
    never,
  ]);
});

test.each([
  [isWrite, 'set delete increment sequence'],
  [isTally, 'tally tally-refused tally-moved'],
  [isStep, 'set delete increment get'],
])('%o holds for %s', (holds, expected) => {
  expect(verbs.filter((verb) => holds({ verb })).join(' ')).toBe(expected);
});
