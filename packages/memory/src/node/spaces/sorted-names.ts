/** An insertion moves at most this many names. */
export const runMax = 512;

/** Distinct names in order. */
export class SortedNames<Name extends string> {
  /** In order, and none is empty. */
  readonly #runs: Name[][] = [];

  /** The name must be new. Returns how many names it has moved. */
  add(name: Name): number {
    const at = this.#runOf(name);
    const run = (this.#runs[at] ??= []);
    const place = firstAfter(run, name);
    const moved = run.length - place;
    run.splice(place, 0, name);
    if (run.length > runMax) this.#runs.splice(at + 1, 0, run.splice(runMax / 2));
    return moved;
  }

  /** The name must be there. */
  delete(name: Name): void {
    const at = this.#runOf(name);
    const run = this.#runs[at]!;
    run.splice(firstAfter(run, name) - 1, 1);
    if (run.length === 0) this.#runs.splice(at, 1);
  }

  /** The first `limit` names behind `name`, which need not be there. */
  after(name = '', limit = Infinity): Name[] {
    const names: Name[] = [];
    for (let at = this.#runOf(name); at < this.#runs.length && names.length < limit; at++) {
      const run = this.#runs[at]!;
      const from = firstAfter(run, name);
      names.push(...run.slice(from, from + limit - names.length));
    }
    return names;
  }

  /** The last run that does not begin behind the name, or else the first. */
  #runOf(name: string): number {
    return Math.max(0, firstWhere(this.#runs.length, (at) => this.#runs[at]![0]! > name) - 1);
  }
}

function firstAfter(names: readonly string[], name: string): number {
  return firstWhere(names.length, (at) => names[at]! > name);
}

function firstWhere(length: number, holds: (at: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
