import { expect, test } from 'vitest';
import { StoreReplica } from '../../core/store/store-replica.js';
import { requestOf } from './store-caller.js';
import {
  decodeBatch,
  decodeRequest,
  encodeBatch,
  encodeImage,
  encodeRequest,
  escaped,
  ImageDecoder,
  kindOf,
  unescaped,
} from './store-codec.js';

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

function partsOf(number) {
  const { image } = new StoreReplica();
  for (const key of 'abc') image.rows.set(key, { value: 'x'.repeat(70_000), version: 1, expiresAt: 9 });
  return encodeImage({ ...image, head: { ...image.head, number } });
}

test.each([
  ['012', 'abc'],
  ['01', undefined],
  ['0112', 'abc'],
  ['34012', 'abc'],
  ['1', 'refused'],
  ['02', 'refused'],
  ['04', 'refused'],
])('the parts %s of two images of three give %s', (order, expected) => {
  const [parts, decoder] = [[...partsOf(1), ...partsOf(2)], new ImageDecoder()];
  const keys = () =>
    [...order]
      .map((at) => decoder.add(new Uint8Array(parts[at]), 0))
      .at(-1)
      ?.rows.keys.join('');
  if (expected === 'refused') expect(keys).toThrow('out of order');
  else expect(keys()).toBe(expected);
});

test.each([1, 512])('a sequence of %i steps comes back', (length) => {
  const command = commandOf('sequence', { steps: Array.from({ length }, () => requestOf('set', 'k', 'v')) });
  expect(decodeRequest(encodeRequest(3, command))).toEqual({ partition: 3, command });
});

test('bytes that only begin like the mark belong to the program', () => {
  const bytes = Buffer.from('c1e67a9d53c4080001', 'hex');
  expect([kindOf(bytes), escaped(bytes), unescaped(bytes)]).toEqual([undefined, bytes, bytes]);
});
