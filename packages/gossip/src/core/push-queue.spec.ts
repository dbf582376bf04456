import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { PushQueue } from './push-queue.js';

test('the queue is bounded, and a peer whose entries were dropped gets a comparison', () => {
  const queue = new PushQueue(
    'a',
    ['records'],
    60_000,
    () => '1',
    () => false,
  );
  queue.setPeers(new Set(['b']));
  for (let key = 0; key < 33_000; key++) queue.write({ tree: 'records', key: `${key}` });
  expect(queue.length).toBeLessThanOrEqual(32_768);
  expect(queue.take(instant(0))).toHaveLength(1);
  expect(queue.take(instant(0))).toHaveLength(0);
  expect(queue.confirm('b')).toBe(true);
});

test('a repair is passed on to the neighbours only', () => {
  const queue = new PushQueue(
    'a',
    ['records'],
    60_000,
    () => '1',
    () => false,
  );
  queue.setPeers(new Set(['b', 'c', 'd']));
  queue.setDistant(['d']);
  queue.passOn([{ tree: 'records', key: 'key' }], 'b', undefined);
  expect(queue.take(instant(0)).map(({ to }) => to)).toEqual(['c']);
});
