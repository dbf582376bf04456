import { resultOf, type CallId, type Result } from './commands.js';
import { never } from './rows.js';

/** How long the results of a silent caller are kept. An older call is refused, because it may have run. */
export const receiptMs = 600_000;

interface Caller {
  lowestOpen: number;
  expiresAt: number;
  /** The result that came last, and the number of its call. Most callers have no other, and a Map is slow to change. */
  last: Result | undefined;
  lastNumber: number;
  earlier: Map<number, Result> | undefined;
}

export type SavedReceipts = readonly [caller: number, lowestOpen: number, expiresAt: number, [number, Result][]][];

/** The results that callers may still ask for, so that a repeated call takes effect once. */
export class Receipts {
  readonly #callers = new Map<number, Caller>();
  #firstExpiry = never;

  constructor(saved: SavedReceipts = []) {
    for (const [caller, lowestOpen, expiresAt, results] of saved) {
      this.#callers.set(caller, { lowestOpen, expiresAt, last: undefined, lastNumber: -1, earlier: new Map(results) });
      this.#firstExpiry = Math.min(this.#firstExpiry, expiresAt);
    }
  }

  /** No caller is forgotten before this time. */
  get firstExpiry(): number {
    return this.#firstExpiry;
  }

  save(): SavedReceipts {
    return [...this.#callers].map(([id, { lowestOpen, expiresAt, last, lastNumber, earlier = [] }]) => [
      id,
      lowestOpen,
      expiresAt,
      last ? [...earlier, [lastNumber, last]] : [...earlier],
    ]);
  }

  once({ caller: id, number, lowestOpen, beganAt }: CallId, now: number, run: () => Result): Result {
    let caller = this.#callers.get(id);
    const known = caller?.lastNumber === number ? caller.last : caller?.earlier?.get(number);
    if (known) return known;
    if (number < (caller?.lowestOpen ?? 0) || beganAt + receiptMs <= now) return resultOf('too-old');
    if (!caller)
      this.#callers.set(
        id,
        (caller = { lowestOpen, expiresAt: 0, last: undefined, lastNumber: -1, earlier: undefined }),
      );
    caller.expiresAt = Math.max(caller.expiresAt, beganAt + receiptMs);
    this.#firstExpiry = Math.min(this.#firstExpiry, caller.expiresAt);
    while (caller.lowestOpen < lowestOpen && caller.earlier?.size) caller.earlier.delete(caller.lowestOpen++);
    if (caller.earlier?.size === 0) caller.earlier = undefined;
    caller.lowestOpen = Math.max(caller.lowestOpen, lowestOpen);
    const result = run();
    if (caller.last && caller.lastNumber >= caller.lowestOpen)
      (caller.earlier ??= new Map()).set(caller.lastNumber, caller.last);
    caller.last = result;
    caller.lastNumber = number;
    return result;
  }

  removeExpired(now: number): void {
    if (now < this.#firstExpiry) return;
    this.#firstExpiry = never;
    for (const [id, { expiresAt }] of this.#callers)
      if (expiresAt <= now) this.#callers.delete(id);
      else this.#firstExpiry = Math.min(this.#firstExpiry, expiresAt);
  }
}
