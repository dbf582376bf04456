// What a cart is, and how it changes. `shared-cart.ts` shares it, and `cart.spec.ts` tests it.
import { Counter, type ObservedMap } from '@engram/conflict';

export interface Change {
  readonly action: 'add' | 'remove';
  readonly item: string;
}

/** Removing an item takes out as many as this actor has seen. One that another adds at the same time stays. */
export function changed(cart: ObservedMap, { action, item }: Change, actor: string): ObservedMap {
  if (action === 'remove') return cart.remove(actor, item);
  return cart.update(actor, item, Counter, (count) => count.increment(actor));
}
