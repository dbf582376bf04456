const sweepAtMin = 1_024;

/** Items by their deadline, in a binary heap. */
export class DeadlineHeap<Item> {
  readonly #isNeeded: (item: Item) => boolean;
  #heap: { readonly at: number; readonly item: Item }[] = [];
  #sweepAt = sweepAtMin;

  /** @param isNeeded The other items are dropped whenever the heap has doubled, so they do not pile up until their deadlines. */
  constructor(isNeeded: (item: Item) => boolean) {
    this.#isNeeded = isNeeded;
  }

  /** The earliest deadline, or Infinity. */
  get next(): number {
    return this.#heap[0]?.at ?? Infinity;
  }

  add(at: number, item: Item): void {
    if (this.#heap.length >= this.#sweepAt) this.#sweep();
    const heap = this.#heap;
    let index = heap.length;
    for (; index > 0 && heap[(index - 1) >> 1]!.at > at; index = (index - 1) >> 1)
      heap[index] = heap[(index - 1) >> 1]!;
    heap[index] = { at, item };
  }

  /** Removes the earliest item, which must exist. */
  take(): Item {
    const heap = this.#heap;
    const [{ item }, last] = [heap[0]!, heap.pop()!];
    let index = 0;
    for (let child = 1; child < heap.length; index = child, child = 2 * child + 1) {
      if ((heap[child + 1]?.at ?? Infinity) < heap[child]!.at) child += 1;
      if (heap[child]!.at >= last.at) break;
      heap[index] = heap[child]!;
    }
    if (heap.length > 0) heap[index] = last;
    return item;
  }

  #sweep(): void {
    const needed = this.#heap.filter(({ item }) => this.#isNeeded(item));
    // A sorted array is a heap.
    if (needed.length < this.#heap.length) this.#heap = needed.sort((a, b) => a.at - b.at);
    this.#sweepAt = Math.max(sweepAtMin, 2 * needed.length);
  }
}
