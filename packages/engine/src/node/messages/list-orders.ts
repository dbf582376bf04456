import { EngramError } from '@engram/kernel';
import type { ListOrder } from '@engram/memory';
import { ListOrder as WireOrder } from '@engram/rpc';

/** The order by id is left out. */
export function orderMessage(order: ListOrder | undefined): WireOrder | undefined {
  if (order === 'oldest') return WireOrder.LIST_ORDER_OLDEST;
  return order === 'newest' ? WireOrder.LIST_ORDER_NEWEST : undefined;
}

/** @throws EngramError `invalid_argument` for a number that is no order */
export function orderOf(message: WireOrder = WireOrder.LIST_ORDER_UNSPECIFIED): ListOrder {
  if (message === WireOrder.LIST_ORDER_UNSPECIFIED) return 'id';
  if (message === WireOrder.LIST_ORDER_OLDEST) return 'oldest';
  if (message === WireOrder.LIST_ORDER_NEWEST) return 'newest';
  throw new EngramError('invalid_argument', `order is ${String(message)}, which is no ListOrder`, {
    hint: 'Use LIST_ORDER_OLDEST or LIST_ORDER_NEWEST, or leave it out for the order by id.',
    details: { field: 'order' },
  });
}
