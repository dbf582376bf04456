import { LargeMap } from '../large-map.js';
import { otherTime, ownTime, type Basis } from '../shared-time.js';
import type { Remains } from './horizon.js';
import { SetEnds } from './set-ends.js';
import type { Stamps } from './stamps.js';
import { Timetable } from './timetable.js';
import {
  deadlineOf,
  isDelete,
  isSameSet,
  isUnstepped,
  keptFromMs,
  steppedText,
  tombstoneFor,
  writerOf,
} from './write-text.js';

/** What a table needs of its map. */
export interface TableContext {
  readonly self: string;
  readonly stamps: Stamps;
  horizonMs(): number;
  /** A set has lost to a later write. */
  replaced(text: string): void;
  /** Whether a set for whose key the table has nothing was replaced by a write that has since been dropped. */
  isObsolete(text: string): boolean;
  recordChanged(key: string, isDropped: boolean): void;
  /** Follows each change of a record, and each expiry. `before` and `after` are sets that have not expired. */
  valueChanged(key: string, before: string | undefined, after: string | undefined): void;
}

/** An expired set keeps its value, because a slower clock still shows it. A large one counts as several tombstones. */
const weightOf = (text: string): number => Math.ceil(text.length / 1_024);

/**
 * The latest write of each key. Tombstones and expired sets stay until the horizon reaches them.
 *
 * Invariant: after `advance`, a set is expired exactly if the wall clock has reached its deadline, even if that clock went back.
 *
 * Invariant: a step moves the end of a set as this process has known it from the start, and never a deadline that another step
 * has passed over. So steps to and fro do not add up.
 */
export class WriteTable implements Remains {
  readonly #context: TableContext;
  readonly #texts = new LargeMap<string>();
  readonly #expired = new Set<string>();
  /** Of the sets with a deadline that had expired when they arrived, or may have been given by another time. */
  readonly #bases = new LargeMap<Basis>();
  readonly #ends = new SetEnds();
  readonly #deadlines = new Timetable();
  readonly #remains = new Timetable();
  #remainsWeight = 0;
  #lastExpiry = 0;

  constructor(context: TableContext) {
    this.#context = context;
  }

  get nextExpiry(): number {
    return Math.min(this.#deadlines.next, this.#ends.next);
  }

  /** No expired set has a later deadline. 0 if none has expired. */
  get lastExpiry(): number {
    return this.#lastExpiry;
  }

  get remainsWeight(): number {
    return this.#remainsWeight;
  }

  get oldestRemainsMs(): number {
    return this.#remains.next;
  }

  keys(): IterableIterator<string> {
    return this.#texts.keys();
  }

  entries(): Iterable<readonly [key: string, text: string]> {
    return this.#texts;
  }

  textOf(key: string): string | undefined {
    return this.#texts.get(key);
  }

  /** The set that gives the key its value, if it has one. */
  live(key: string): string | undefined {
    return this.#ifLive(key, this.#texts.get(key));
  }

  /** When this process ends the set of a key. Infinity if that has no deadline, and 0 if the key has no value. */
  liveUntil(key: string): number {
    const text = this.live(key);
    if (text === undefined) return 0;
    return (this.#isOwn(text) ? this.#endOf(key, text) : deadlineOf(text)) || Infinity;
  }

  /** Takes a write of this process, which is later than all others. */
  write(key: string, text: string): void {
    this.#replace(key, this.#texts.get(key), text);
  }

  merge(key: string, text: string, basis: Basis): void {
    const present = this.#texts.get(key);
    if (present !== undefined && text <= present) {
      if (text !== present && !isDelete(text) && !isSameSet(text, present)) this.#context.replaced(text);
      return;
    }
    if (present !== undefined && isSameSet(present, text) && !this.#bases.has(key))
      return this.#keepEnd(key, text, this.#endOf(key, present));
    const isObsolete = present === undefined && this.#isObsolete(text);
    // The tombstone also removes the set from the processes that still have it.
    this.#replace(key, present, isObsolete ? tombstoneFor(text, this.#context.stamps.nowMs) : text);
    if (isDelete(text) || deadlineOf(text) === 0 || this.#texts.get(key) !== text) return;
    const known = isUnstepped(text) && !this.#isOwn(text) ? basis : otherTime;
    if (known !== ownTime || this.#expired.has(key)) this.#bases.set(key, known);
  }

  /** See `Records`. A set that has had its time must not return after a step back. */
  timeSteps(stepMs: number): void {
    if (this.nextExpiry === Infinity && this.#expired.size === 0) return;
    const expiring: (readonly [key: string, text: string])[] = [];
    for (const [key, text] of this.#texts) if (!isDelete(text) && deadlineOf(text) !== 0) expiring.push([key, text]);
    for (const [key, text] of expiring) {
      const basis = this.#bases.get(key);
      if (basis?.isOwnTime === false) continue;
      const isExpired = this.#expired.has(key);
      if (stepMs !== 0 && !isExpired) {
        const endMs = this.#endOf(key, text) + stepMs;
        this.#keepEnd(key, steppedText(text, endMs), endMs);
      } else if (stepMs < 0 && !basis) this.deletePresent(key);
      else if (stepMs <= 0) this.#forgetEnd(key);
    }
  }

  #isOwn(text: string): boolean {
    return writerOf(text) === this.#context.self;
  }

  #endOf(key: string, text: string): number {
    return this.#ends.get(key) ?? deadlineOf(text);
  }

  /** Takes another text of the present set. */
  #keepEnd(key: string, text: string, endMs: number): void {
    const { stamps } = this.#context;
    stamps.observe(text);
    const hasEnded = this.#isOwn(text) && this.#expired.has(key);
    if (hasEnded) return this.write(key, tombstoneFor(text, stamps.nowMs));
    if (text !== this.#texts.get(key)) this.write(key, text);
    this.#bases.delete(key);
    this.#ends.delete(key);
    if (endMs < deadlineOf(text) && this.#texts.has(key)) this.#ends.set(key, endMs, this.#isOwn(text));
  }

  #forgetEnd(key: string): void {
    this.#ends.delete(key);
    this.#bases.set(key, otherTime);
  }

  /** Deletes the present value of a key, and no later one. An expired one counts, because it returns if the clock goes back. */
  deletePresent(key: string): void {
    const text = this.#texts.get(key);
    if (text !== undefined && !isDelete(text)) this.write(key, tombstoneFor(text, this.#context.stamps.nowMs));
  }

  /** Removes a record without a trace. */
  drop(key: string): void {
    const present = this.#texts.get(key);
    if (present !== undefined) this.#put(key, present, undefined);
  }

  dropOldestRemains(): number {
    const weight = this.#remainsWeight;
    for (const key of this.#remains.first()) this.drop(key);
    return weight - this.#remainsWeight;
  }

  /** Follows the wall clock. */
  advance(): void {
    const { wallMs } = this.#context.stamps;
    if (wallMs < this.#lastExpiry) this.#revive();
    while (this.#ends.next <= wallMs) for (const key of this.#ends.first()) this.deletePresent(key);
    while (this.#deadlines.next <= wallMs)
      for (const key of this.#deadlines.first()) {
        const text = this.#texts.get(key)!;
        this.#deadlines.remove(deadlineOf(text), key);
        this.#addRemains(key, text);
        this.#context.valueChanged(key, text, undefined);
      }
  }

  /** Peers have the same records, so no comparison would bring these sets back. */
  #revive(): void {
    this.#lastExpiry = 0;
    for (const key of this.#expired) {
      const text = this.#texts.get(key)!;
      if (this.#isPastDeadline(text)) {
        this.#lastExpiry = Math.max(this.#lastExpiry, deadlineOf(text));
        continue;
      }
      this.#removeRemains(key, text);
      this.#deadlines.add(deadlineOf(text), key);
      this.#context.valueChanged(key, undefined, text);
    }
  }

  #ifLive(key: string, text: string | undefined): string | undefined {
    return text === undefined || isDelete(text) || this.#expired.has(key) ? undefined : text;
  }

  #isPastDeadline(text: string): boolean {
    const deadline = deadlineOf(text);
    return deadline !== 0 && deadline <= this.#context.stamps.wallMs;
  }

  #isObsolete(text: string): boolean {
    return !isDelete(text) && this.#context.isObsolete(text) && !this.#isPastDeadline(text);
  }

  #replace(key: string, present: string | undefined, text: string): void {
    this.#put(key, present, text);
    if (present !== undefined && !isDelete(present) && !isSameSet(present, text)) this.#context.replaced(present);
  }

  #put(key: string, present: string | undefined, text: string | undefined): void {
    const isExpired = text !== undefined && !isDelete(text) && this.#isPastDeadline(text);
    const after = text === undefined || isDelete(text) || isExpired ? undefined : text;
    const isKept = text !== undefined && (after !== undefined || keptFromMs(text) > this.#context.horizonMs());
    if (!isKept && present === undefined) return;

    this.#bases.delete(key);
    this.#ends.delete(key);
    const before = this.#ifLive(key, present);
    if (before !== undefined) this.#deadlines.remove(deadlineOf(before), key);
    else if (present !== undefined) this.#removeRemains(key, present);

    // As in a `Map`, a key that returns goes to the end.
    const hasReturned = present !== undefined && before === undefined && after !== undefined;
    if (!isKept || hasReturned) this.#texts.delete(key);
    if (isKept) this.#texts.set(key, text);
    const deadline = after === undefined ? 0 : deadlineOf(after);
    if (deadline !== 0) this.#deadlines.add(deadline, key);
    if (isKept && after === undefined) this.#addRemains(key, text);

    this.#context.recordChanged(key, !isKept);
    this.#context.valueChanged(key, before, after);
  }

  #addRemains(key: string, text: string): void {
    if (!isDelete(text)) {
      this.#expired.add(key);
      this.#lastExpiry = Math.max(this.#lastExpiry, deadlineOf(text));
    }
    this.#remains.add(keptFromMs(text), key);
    this.#remainsWeight += weightOf(text);
  }

  #removeRemains(key: string, text: string): void {
    this.#expired.delete(key);
    this.#remains.remove(keptFromMs(text), key);
    this.#remainsWeight -= weightOf(text);
  }
}
