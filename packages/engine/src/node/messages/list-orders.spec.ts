import { expect, test } from 'vitest';
import { orderMessage, orderOf } from './list-orders.js';

test('an order of a later release is refused', () => {
  expect(() => orderOf(3)).toThrow('no ListOrder');
});

test.each(['id', 'oldest', 'newest'] as const)('the order %s arrives as it was sent', (order) => {
  expect(orderOf(orderMessage(order))).toBe(order);
});
