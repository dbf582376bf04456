/** Calls that wait, grouped by space, so that a batch concerns few primaries. The spaces take turns. */
export class BySpace<Call extends { readonly space: string }> {
  size = 0;
  readonly #spaces = new Map<string, Set<Call>>();

  add(call: Call): this {
    this.#spaces.set(call.space, (this.#spaces.get(call.space) ?? new Set<Call>()).add(call));
    this.size++;
    return this;
  }

  delete(call: Call): void {
    const calls = this.#spaces.get(call.space);
    if (!calls?.delete(call)) return;
    this.size--;
    if (calls.size === 0) this.#spaces.delete(call.space);
  }

  /** The loop must delete each call that it passes. */
  *[Symbol.iterator](): Generator<Call> {
    for (const [space, calls] of this.#spaces) {
      this.#spaces.delete(space);
      this.#spaces.set(space, calls);
      yield* calls;
    }
  }
}
