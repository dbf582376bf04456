/**
 * Counts how often two words occur in one memory, only for pairs that are close to being a topic.
 *
 * A cohesive pair has at least `cohesionMin` of the memories of its rarer word. One pass over the memories of a word finds every
 * partner that can reach that share before a tenth of those memories has changed. Only their counts are kept current until then.
 */

/** Two words are a topic when this many memories contain both. */
export const togetherMin = 3;
/** Cosine of the memories with one word and those with the other. */
export const cohesionMin = 0.3;
const changedShareMax = 0.1;
const memoriesPerStep = 32;
const stepsPerTurn = 32;

export interface CountedMemory {
  /** The slots of its terms. Empty once it is removed. */
  slots: readonly number[];
}

export interface CountedTerm<Memory> {
  readonly slot: number;
  /** The number of memories that have it. */
  count: number;
  /** Those memories, among at most as many removed ones. */
  sources: Memory[];
  /** The number of common memories, by the slot of the partner. Undefined if there is none, or they must be counted. */
  together: Map<number, number> | undefined;
  /** How many memories may come or go until the partners must be counted. Negative if they must. */
  changesLeft: number;
}

/** Terms are named by slots, because a pass that follows pointers to them spends its time on cache misses. */
export class PairCounts<Memory extends CountedMemory, Term extends CountedTerm<Memory>> {
  /** The number of counts that are kept. */
  size = 0;
  readonly #terms: (Term | undefined)[] = [];
  readonly #freeSlots: number[] = [];

  /** A term keeps its slot until its last memory is removed. */
  newTerm(make: (slot: number) => Term): Term {
    const slot = this.#freeSlots.pop() ?? this.#terms.length;
    return (this.#terms[slot] = make(slot));
  }

  termAt(slot: number): Term {
    return this.#terms[slot]!;
  }

  add(memory: Memory): void {
    for (const slot of memory.slots) {
      const term = this.termAt(slot);
      term.sources.push(memory);
      this.#change(term, memory.slots, 1);
    }
  }

  remove(memory: Memory): void {
    const { slots } = memory;
    memory.slots = [];
    for (const slot of slots) {
      const term = this.termAt(slot);
      this.#change(term, slots, -1);
      if (term.sources.length > 2 * term.count) term.sources = term.sources.filter((each) => each.slots.length > 0);
      if (term.count > 0) continue;
      this.#terms[slot] = undefined;
      this.#freeSlots.push(slot);
    }
  }

  /** Counts the partners of the terms that need it and have at most `countMax` memories. No memory may change in between. */
  *refresh(countMax: number): Generator<void, void> {
    const counts = new Int32Array(this.#terms.length);
    let steps = 0;
    for (const term of this.#terms) {
      if (++steps % stepsPerTurn === 0) yield;
      if (term === undefined || term.changesLeft >= 0 || term.count < togetherMin || term.count > countMax) continue;
      const met: number[] = [];
      for (let from = 0; from < term.sources.length; from += memoriesPerStep) {
        tally(term.sources.slice(from, from + memoriesPerStep), counts, met);
        if (++steps % stepsPerTurn === 0) yield;
      }
      const changes = Math.floor(changedShareMax * term.count);
      const least = Math.max(togetherMin, cohesionMin * (term.count - changes)) - changes;
      let together: Map<number, number> | undefined;
      for (const slot of met) {
        if (counts[slot]! >= least && slot !== term.slot) (together ??= new Map()).set(slot, counts[slot]!);
        counts[slot] = 0;
      }
      this.#keep(term, together);
      term.changesLeft = changes;
    }
  }

  #change(term: Term, partners: readonly number[], by: 1 | -1): void {
    term.count += by;
    if (term.changesLeft >= 0) term.changesLeft -= 1;
    const { together } = term;
    if (together === undefined) return;
    if (term.changesLeft < 0) return this.#keep(term, undefined);
    for (const slot of partners) {
      const count = together.get(slot);
      // It began above the number of changes, so it never reaches 0, and never names a free slot.
      if (count !== undefined) together.set(slot, count + by);
    }
  }

  #keep(term: Term, together: Map<number, number> | undefined): void {
    this.size += (together?.size ?? 0) - (term.together?.size ?? 0);
    term.together = together;
  }
}

/** The lists are fetched in passes of their own, in which the CPU waits for many cache misses at once. */
function tally(memories: readonly CountedMemory[], counts: Int32Array, met: number[]): void {
  const lists = memories.map(({ slots }) => slots).filter((slots) => slots[0] !== undefined);
  for (const slots of lists)
    for (let at = 0; at < slots.length; at++) if (counts[slots[at]!]!++ === 0) met.push(slots[at]!);
}
