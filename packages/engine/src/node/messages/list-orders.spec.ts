import { parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { checkOrderKept, orderMessage, orderOf } from './list-orders.js';

test('the page of a node that knows no orders is accepted only for a list by id', () => {
  const old = parseNodeId('old');
  expect(() => checkOrderKept(old, orderMessage('id'), undefined)).not.toThrow();
  expect(() => checkOrderKept(old, orderMessage('newest'), undefined)).toThrow('Node old runs an earlier release');
});

test('an order of a later release is refused', () => {
  expect(() => orderOf(3)).toThrow('no ListOrder');
});

test.each(['id', 'oldest', 'newest'] as const)('the order %s arrives as it was sent', (order) => {
  expect(orderOf(orderMessage(order))).toBe(order);
});
