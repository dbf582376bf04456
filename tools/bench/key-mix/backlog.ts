/**
 * First in, first out, in constant time. `Array.prototype.shift` moves all items of a large array, which takes 60 µs at
 * 100 000 of them: CPU that the node under load needs to work off the backlog.
 */
export class Backlog<Item> {
  #arriving: Item[] = [];
  /** The oldest is last. */
  #leaving: Item[] = [];

  get length(): number {
    return this.#arriving.length + this.#leaving.length;
  }

  push(item: Item): void {
    this.#arriving.push(item);
  }

  shift(): Item | undefined {
    if (this.#leaving.length === 0) {
      this.#leaving = this.#arriving.reverse();
      this.#arriving = [];
    }
    return this.#leaving.pop();
  }
}
