/** Remembers each key for at least `forMs`, and less than twice as long. */
export class RecentKeys {
  readonly #forMs: number;
  #period = 0;
  #current = new Set<string>();
  #previous = new Set<string>();

  constructor(forMs: number) {
    this.#forMs = forMs;
  }

  has(key: string): boolean {
    return this.#current.has(key) || this.#previous.has(key);
  }

  advance(nowMs: number, added: readonly string[]): void {
    const period = Math.floor(nowMs / this.#forMs);
    if (period !== this.#period) {
      this.#previous = period === this.#period + 1 ? this.#current : new Set();
      this.#current = new Set();
      this.#period = period;
    }
    for (const key of added) this.#current.add(key);
  }
}
