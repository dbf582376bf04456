export interface ChainLink<Item> {
  /** Undefined once it is removed. */
  item: Item | undefined;
  previous: ChainLink<Item> | undefined;
  next: ChainLink<Item> | undefined;
}

/**
 * A list of short-lived items. A `Set` would keep removed items in its outdated tables until a full garbage collection, and with
 * them the requests of the application.
 */
export class Chain<Item extends object> {
  #last: ChainLink<Item> | undefined;

  add(item: Item): ChainLink<Item> {
    const link = { item, previous: this.#last, next: undefined };
    if (this.#last) this.#last.next = link;
    return (this.#last = link);
  }

  /** Returns false if the link was removed before. */
  remove(link: ChainLink<Item>): boolean {
    const { item, previous, next } = link;
    if (!item) return false;
    if (previous) previous.next = next;
    if (next) next.previous = previous;
    else this.#last = previous;
    link.item = link.previous = link.next = undefined;
    return true;
  }

  /** A copy, with the oldest first. */
  items(): Item[] {
    const items: Item[] = [];
    for (let link = this.#last; link; link = link.previous) items.push(link.item!);
    return items.reverse();
  }
}
