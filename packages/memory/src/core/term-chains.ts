import { grown } from './growable.js';

const none = -1;

/** Terms grouped by a key, each in one group. Doubly linked, so that adding and removing take constant time. */
export class TermChains {
  readonly #first = new Map<number, number>();
  /** For each term, the next and the previous one of its group. */
  #links = new Int32Array(0);

  add(key: number, term: number): void {
    const links = (this.#links = grown(this.#links, 2 * term + 2));
    const next = this.#first.get(key) ?? none;
    links[2 * term] = next;
    links[2 * term + 1] = none;
    if (next !== none) links[2 * next + 1] = term;
    this.#first.set(key, term);
  }

  remove(key: number, term: number): void {
    const links = this.#links;
    const next = links[2 * term]!;
    const previous = links[2 * term + 1]!;
    if (next !== none) links[2 * next + 1] = previous;
    if (previous !== none) links[2 * previous] = next;
    else if (next !== none) this.#first.set(key, next);
    else this.#first.delete(key);
  }

  /** Visits all terms of a group, or none if it has more than `max`. Their order carries no meaning. */
  each(key: number, max: number, visit: (term: number) => void): void {
    const links = this.#links;
    const first = this.#first.get(key) ?? none;
    let count = 0;
    for (let term = first; term !== none; term = links[2 * term]!) if (++count > max) return;
    for (let term = first; term !== none; term = links[2 * term]!) visit(term);
  }

  get bytes(): number {
    return this.#links.byteLength + mapEntryBytes * this.#first.size;
  }
}

const mapEntryBytes = 40;
