/** A request, as far as its place in a queue depends on it. */
export interface Queued {
  readonly space: string;
  /** The memories of a batch, or 1. */
  readonly items: number;
}

interface Line<Request> {
  readonly requests: Set<Request>;
  items: number;
  /** The rounds that it sits out, to pay for a batch. */
  debt: number;
}

/** Serves the spaces in turn, an item for each, and the requests of one space in order. */
export class FairQueue<Request extends Queued> {
  /** In the order of their next turns. */
  readonly #lines = new Map<string, Line<Request>>();
  readonly #byAge = new Set<Request>();
  #items = 0;

  get size(): number {
    return this.#byAge.size;
  }

  get oldest(): Request | undefined {
    return this.#byAge.values().next().value;
  }

  get lines(): ReadonlyMap<string, { readonly requests: ReadonlySet<Request>; readonly items: number }> {
    return this.#lines;
  }

  /** About how many items would be served before this request. */
  itemsBefore({ space, items }: Queued): number {
    return Math.min(this.#items, this.#lines.size * ((this.#lines.get(space)?.items ?? 0) + items));
  }

  add(request: Request): void {
    const line = this.#lines.get(request.space) ?? { requests: new Set(), items: 0, debt: 0 };
    this.#lines.set(request.space, line);
    line.requests.add(request);
    line.items += request.items;
    this.#byAge.add(request);
    this.#items += request.items;
  }

  delete(request: Request): void {
    const line = this.#lines.get(request.space)!;
    line.requests.delete(request);
    line.items -= request.items;
    if (line.requests.size === 0) this.#lines.delete(request.space);
    this.#byAge.delete(request);
    this.#items -= request.items;
  }

  /** The request whose turn it is. The caller deletes it. */
  next(): Request | undefined {
    for (const [space, line] of this.#lines) {
      this.#lines.delete(space);
      this.#lines.set(space, line);
      if (line.debt-- > 0 && this.#lines.size > 1) continue;
      const request = line.requests.values().next().value!;
      line.debt = request.items - 1;
      return request;
    }
    return undefined;
  }
}
