import { Packr } from '@engram/kernel/internal/packr';
import { expect, test } from 'vitest';
import { decodeCallFrame, failureTextMax, timeoutMsMax } from './frames.js';

const packr = new Packr({ useRecords: false });
const decoded = (items: unknown[]) => decodeCallFrame(packr.pack(items));
const [bytes, text] = [Buffer.of(7), 'x'.repeat(failureTextMax)];
const terms = { versions: { min: 2, max: 3 }, streamBytesMax: 5_000 };

test.each([
  ['welcome', [0, 'b', 3, 'one'], { name: 'b', generation: 3, clusterId: 'one' }],
  ['request', [1, 5, timeoutMsMax, 't', bytes], { id: 5, timeoutMs: timeoutMsMax, topic: 't', bytes }],
  ['message', [2, 5, bytes], { id: 5, bytes }],
  ['cancel', [3, 5], { id: 5 }],
  ['answer', [4, 5, bytes], { id: 5, bytes }],
  ['failure', [5, 5, 4, text], { id: 5, failure: 'busy', text }],
  ['credit', [6], {}],
  ['terms', [7, 2, 3, 5_000, '', 0], { terms }],
  ['terms', [7, 2, 3, 5_000, 'c', 6_000], { terms, relay: { name: 'c', streamBytesMax: 6_000 } }],
])('a frame of the kind %s is read, but not with an item less or wrong', (kind, fields, message) => {
  const items = [8, 9, ...fields];
  expect(decoded(items)).toEqual({ tag: 8, credit: 9, message: { kind, ...message } });
  const wrong = [items.slice(0, -1), ...items.map((_, at) => items.with(at, -1))];
  expect(wrong.filter(decoded)).toEqual([]);
});

test('a timeout or a text beyond its limit is not read', () => {
  expect(
    [
      [0, 0, 1, 5, timeoutMsMax + 1, 't', bytes],
      [0, 0, 5, 5, 4, `${text}x`],
    ].filter(decoded),
  ).toEqual([]);
});

test('a failure with an unknown cause ends its call, whose handler may have run', () => {
  expect(decoded([0, 0, 5, 5, 99, 'why']).message).toEqual({
    kind: 'failure',
    id: 5,
    failure: 'handler-failed',
    text: 'why',
  });
});
