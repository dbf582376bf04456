import { expect, test } from 'vitest';
import { GatheredMessages } from './gathered-messages.js';

const position = (partition: number) => ({ kind: 'positions', items: [{ partition }] });
const history = (partition: number, steps = 1) => ({
  kind: 'epoch-histories',
  items: [{ partition, lineage: Array.from({ length: steps }) }],
});

function sent(...messages: [stream: number, message: object][]): string[] {
  const gathered = new GatheredMessages();
  for (const [stream, message] of messages) gathered.add(stream, message);
  return gathered.take().map(({ stream, message }) => `${stream}: ${message.items.map(({ partition }) => partition)}`);
}

test('items of one kind and stream share a message', () => {
  expect(sent([1, position(4)], [2, position(5)], [1, position(6)])).toEqual(['1: 4,6', '2: 5']);
});

test('no item overtakes one of another kind', () => {
  expect(sent([1, position(4)], [1, history(5)], [1, position(6)])).toEqual(['1: 4', '1: 5', '1: 6']);
});

test('long epoch histories are split over several messages', () => {
  const histories = [1, 2, 3, 4, 5].map((partition) => [1, history(partition, 4_096)]);
  expect(sent(...histories)).toEqual(['1: 1,2,3,4', '1: 5']);
});

test('other messages are not gathered', () => {
  expect(new GatheredMessages().add(1, { kind: 'heartbeat', items: [] })).toBe(false);
});
