import { EngramError } from '@engram/kernel';
import { malformed, notAnInstance } from './read-json.js';

/** One event: the `counter`-th of its actor, counted from 1. */
export interface Dot {
  readonly actor: string;
  readonly counter: number;
}

/**
 * How two vectors are related: `before` means that the other one knows everything that this one knows, and more.
 */
export type Causality = 'equal' | 'before' | 'after' | 'concurrent';

/**
 * The events that a replica knows: of each actor, the first n. Immutable.
 *
 * An actor is whoever counts events: one process on one disk. A process that may have forgotten its latest counter, for
 * example after a restart from a backup, must use a new name. Otherwise two events get the same dot.
 */
export class VersionVector {
  /** Knows no event. */
  static readonly empty = new VersionVector(new Map());
  /** The keys are texts, as in JSON, also where a program in JavaScript has a number as its actor. */
  readonly #counters: ReadonlyMap<string, number>;

  private constructor(counters: ReadonlyMap<string, number>) {
    this.#counters = counters;
  }

  /** @throws EngramError `invalid_argument` unless every counter is a whole number from 1 on */
  static from(counters: Readonly<Record<string, number>>): VersionVector {
    if (counters === undefined || counters === null) throw malformed('VersionVector', counters, 'an object');
    const entries = Object.entries(counters);
    const wrong = entries.find(([, counter]) => !Number.isSafeInteger(counter) || counter < 1);
    if (wrong)
      throw new EngramError(
        'invalid_argument',
        `The counter of ${wrong[0]} is ${wrong[1]}, not a whole number from 1.`,
      );
    return new VersionVector(new Map(entries));
  }

  /** The actors with their counters, by name. */
  *[Symbol.iterator](): IterableIterator<readonly [actor: string, counter: number]> {
    for (const actor of [...this.#counters.keys()].sort()) yield [actor, this.#counters.get(actor)!];
  }

  /** Whether the event is known. */
  has({ actor, counter }: Dot): boolean {
    return counter <= (this.#counters.get(String(actor)) ?? 0);
  }

  /** The next event of an actor. */
  next(actor: string): Dot {
    return { actor, counter: (this.#counters.get(String(actor)) ?? 0) + 1 };
  }

  /**
   * Adds an event. All earlier ones of its actor must be known.
   *
   * @throws EngramError `invalid_argument` for a gap
   */
  with(dot: Dot): VersionVector {
    if (this.has(dot)) return this;
    const { counter } = this.next(dot.actor);
    if (dot.counter !== counter)
      throw new EngramError(
        'invalid_argument',
        `Event ${dot.counter} of ${dot.actor} cannot be added, because event ${counter} is not known.`,
        { hint: 'Exchange whole states, or apply the events of an actor in order.' },
      );
    return new VersionVector(new Map(this.#counters).set(String(dot.actor), dot.counter));
  }

  /** Everything that one of the two knows. */
  merge(other: VersionVector): VersionVector {
    if (!(other instanceof VersionVector)) throw notAnInstance('merge', 'VersionVector', other);
    const counters = new Map(this.#counters);
    for (const [actor, counter] of other.#counters)
      if (counter > (counters.get(actor) ?? 0)) counters.set(actor, counter);
    return new VersionVector(counters);
  }

  /** Everything that both know. */
  common(other: VersionVector): VersionVector {
    if (!(other instanceof VersionVector)) throw notAnInstance('common', 'VersionVector', other);
    const counters = new Map<string, number>();
    for (const [actor, counter] of this.#counters) {
      const both = Math.min(counter, other.#counters.get(actor) ?? 0);
      if (both > 0) counters.set(actor, both);
    }
    return new VersionVector(counters);
  }

  /** Whether this vector knows less, more, the same or something else than the other one. */
  compare(other: VersionVector): Causality {
    if (!(other instanceof VersionVector)) throw notAnInstance('compare', 'VersionVector', other);
    const lacks = [...other.#counters].some(([actor, counter]) => counter > (this.#counters.get(actor) ?? 0));
    const exceeds = [...this.#counters].some(([actor, counter]) => counter > (other.#counters.get(actor) ?? 0));
    return lacks ? (exceeds ? 'concurrent' : 'before') : exceeds ? 'after' : 'equal';
  }

  /**
   * Forgets actors that have ended. Safe only once every replica knows all their events: see {@link VersionVector.common}.
   */
  without(actors: Iterable<string>): VersionVector {
    const counters = new Map(this.#counters);
    for (const actor of actors) counters.delete(String(actor));
    return new VersionVector(counters);
  }

  /** The counters by actor, for `JSON.stringify` and {@link VersionVector.from}. */
  toJSON(): Readonly<Record<string, number>> {
    return Object.fromEntries(this);
  }
}
