import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { PiggybackQueue, retransmitLimit } from './piggyback-queue.js';

const bytes = (text: string): Uint8Array => Uint8Array.from(text, (c) => c.charCodeAt(0));
const texts = (parts: readonly Uint8Array[]): string[] => parts.map((part) => String.fromCharCode(...part));

function queueOf(...keys: string[]): PiggybackQueue<string> {
  const queue = new PiggybackQueue<string>();
  for (const key of keys) queue.put(key, bytes(key));
  return queue;
}

describe('the next message', () => {
  test('is the latest of those with the fewest transmissions', () => {
    const queue = queueOf('aa', 'bb', 'cc');
    expect(texts(queue.take(4, 9))).toEqual(['cc', 'bb']);
    expect(texts(queue.take(4, 9))).toEqual(['aa', 'cc']);
    expect(texts(queue.take(4, 9))).toEqual(['aa', 'bb']);
  });

  test('about a member replaces the older one, and its count restarts', () => {
    const queue = queueOf('aa', 'bb');
    queue.take(4, 9);
    queue.put('aa', bytes('a2'));
    expect(texts(queue.take(2, 9))).toEqual(['a2']);
    expect(queue.size).toBe(2);
  });

  test('is the only one left after all others are dropped', () => {
    const queue = queueOf('aa', 'bb', 'cc');
    queue.keepOnly('bb');
    expect(queue.size).toBe(1);
    expect(texts(queue.take(9, 9))).toEqual(['bb']);
    queue.keepOnly('xx');
    expect(queue.size).toBe(0);
  });

  test('is skipped if it does not fit, so that smaller ones are sent', () => {
    const queue = queueOf('a', 'long-one');
    expect(texts(queue.take(3, 9))).toEqual(['a']);
    expect(queue.size).toBe(2);
  });

  test('is never contained twice in one packet', () => {
    expect(texts(queueOf('a').take(100, 9))).toEqual(['a']);
  });
});

describe('a message is dropped', () => {
  test('after its last transmission', () => {
    const queue = queueOf('a');
    queue.take(9, 2);
    expect(queue.size).toBe(1);
    queue.take(9, 2);
    expect([queue.size, queue.take(9, 2)]).toEqual([0, []]);
  });

  test('when it is deleted', () => {
    const queue = queueOf('a', 'b');
    queue.delete('b');
    expect(texts(queue.take(9, 9))).toEqual(['a']);
  });

  test('when room is needed and it has the most transmissions', () => {
    const queue = queueOf('a');
    queue.take(9, 9);
    queue.put('b', bytes('b'));
    queue.dropMostTransmitted();
    expect(texts(queue.take(9, 9))).toEqual(['b']);
  });
});

test('an entry that is replaced many times is sent once', () => {
  const queue = new PiggybackQueue<string>();
  for (let i = 0; i < 2_000; i++) queue.put('a', bytes('a'));
  expect(queue.size).toBe(1);
  expect(texts(queue.take(100, 1))).toEqual(['a']);
});

test('replaced entries do not stay in memory @slow', async () => {
  const queue = new PiggybackQueue<string>();
  const references = Array.from({ length: 2_000 }, () => new WeakRef(bytes('a')));
  for (const reference of references) queue.put('a', reference.deref());
  await new Promise((resolve) => setImmediate(resolve));
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  expect(references.filter((reference) => reference.deref()).length).toBeLessThan(100);
  expect(queue.size).toBe(1);
});

test('messages are transmitted more often in larger clusters', () => {
  expect([1, 8, 9, 10, 99, 100, 1_000].map((members) => retransmitLimit(members, 4))).toEqual([4, 4, 4, 8, 8, 12, 16]);
});
