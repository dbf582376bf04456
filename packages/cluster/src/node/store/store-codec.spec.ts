import { expect, test } from 'vitest';
import { requestOf } from './store-caller.js';
import { decodeBatch, decodeRequest, encodeBatch, encodeRequest, escaped, kindOf, unescaped } from './store-codec.js';

const commandOf = (verb, more) => ({
  ...requestOf(verb, 'k'),
  caller: 1,
  number: 2,
  lowestOpen: 0,
  beganAt: 3,
  ...more,
});

test.each([
  [false, 1],
  [true, 4],
])('a batch with sharesRoom %s has the kind %i, and the same bytes of a program are escaped', (sharesRoom, kind) => {
  const id = { epoch: 1, number: 2 };
  const numbers = { now: 3, zeroAt: 4, roomBytes: 5, versionsAbove: 6, receivedAtMs: 7 };
  const batch = { ...id, parent: id, committed: id, ...numbers, sharesRoom, commands: [commandOf('set')] };
  const bytes = encodeBatch(batch);
  expect([bytes[8], kindOf(bytes), decodeBatch(bytes, 7)]).toEqual([kind, 'batch', batch]);
  expect([kindOf(escaped(bytes)), unescaped(escaped(bytes))]).toEqual(['escaped', bytes]);
});

test.each([
  ['is cut short', {}],
  ['has 0 steps', { steps: [] }],
  ['has 513 steps', { steps: Array.from({ length: 513 }, () => commandOf('get')) }],
  ['has the step scan', { steps: [commandOf('scan')] }],
  ['has the step sequence', { steps: [commandOf('sequence')] }],
  ['is of an unknown kind', { steps: [commandOf('other')] }],
  ['has a number that is not finite', { steps: [commandOf('set', { ttlMs: NaN })] }],
])('a sequence that %s is refused', (words, more) => {
  expect(() => decodeRequest(encodeRequest(0, commandOf('sequence', more)))).toThrow(words);
});
