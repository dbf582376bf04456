export const numberedMax = 32_768;
/** Longer terms are rare, and more often a key or an id than a word. */
const charactersMax = 12;

/**
 * Numbers for the first short terms that small spaces use. Frequent terms come early, so most terms of a packed space take two
 * bytes, and a recall judges them without reading them. A number is never taken back, so a purge begins a new numbering.
 */
export class NumberedTerms {
  /** Shared by all stores of the process. An earlier one lives as long as a space uses it. */
  static latest = new NumberedTerms();
  readonly #numbers = new Map<string, number>();
  readonly #keys: string[] = [];

  /** Gives a term a number if it can have one. */
  numberFor(key: string): number | undefined {
    const known = this.#numbers.get(key);
    if (known !== undefined || key.length > charactersMax || this.#keys.length === numberedMax) return known;
    this.#numbers.set(key, this.#keys.length);
    return this.#keys.push(key) - 1;
  }

  numberOf(key: string): number | undefined {
    return this.#numbers.get(key);
  }

  keyOf(number: number): string {
    return this.#keys[number]!;
  }
}
