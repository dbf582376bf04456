/** Items by their deadline, in a binary heap. */
export class DeadlineHeap<Item> {
  readonly #heap: { readonly at: number; readonly item: Item }[] = [];

  /** The earliest deadline, or Infinity. */
  get next(): number {
    return this.#heap[0]?.at ?? Infinity;
  }

  add(at: number, item: Item): void {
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
}
