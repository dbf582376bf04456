import { messageBytesMax } from '@engram/replication/core';
import { expect, test } from 'vitest';
import { partOf, ReceivedChunks, snapshotOf } from './snapshot-parts.js';

const large = (last: number): Buffer => Buffer.alloc(messageBytesMax + 1, 'abc').fill(last, messageBytesMax);

test.each([
  ['the same large part', 1],
  ['a large part with another end', 2],
])('a snapshot that is continued within %s delivers that part whole', (_, last) => {
  const sent = [large(last), Buffer.alloc(0), Buffer.from('small')];
  const [begun, continued, chunks] = [snapshotOf([large(1)]), snapshotOf(sent), new ReceivedChunks()];
  const received: Uint8Array[] = [];
  for (let [read, cursor] = [0, '']; read === 0 || cursor !== ''; read++) {
    const { bytes, next } = (read < 3 ? begun : continued).read(cursor, 1_024);
    received.push(...chunks.partsIn(0, bytes));
    cursor = next;
  }
  expect(received.map((part, at) => sent[at]!.equals(part))).toEqual([true, true, true]);
});

test('a piece without those before it is refused', () => {
  const snapshot = snapshotOf([large(1)]);
  const second = snapshot.read(snapshot.read('', 1).next, 1);
  expect(() => new ReceivedChunks().partsIn(0, second.bytes)).toThrow('out of order');
});

test('a part is the bytes of its view or text, and anything else is refused', () => {
  expect([...partOf(Uint16Array.of(0x0101, 0x0202).subarray(1))]).toEqual([2, 2]);
  expect([...partOf('é')]).toEqual([0xc3, 0xa9]);
  for (const part of [{}, [256], ['key', 1], '\ud800', undefined]) expect(() => partOf(part)).toThrow('byte arrays');
});
