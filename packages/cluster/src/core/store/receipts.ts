import { resultOf, type CallId, type Result } from './commands.js';
import { never } from './rows.js';

/** How long the results of a silent caller are kept. An older call is refused, because it may have run. */
export const receiptMs = 600_000;

interface Caller {
  lowestOpen: number;
  expiresAt: number;
  readonly results: Map<number, Result>;
}

export type SavedReceipts = readonly [caller: number, lowestOpen: number, expiresAt: number, [number, Result][]][];

/** The results that callers may still ask for, so that a repeated call takes effect once. */
export class Receipts {
  readonly #callers = new Map<number, Caller>();
  #firstExpiry = never;

  constructor(saved: SavedReceipts = []) {
    for (const [caller, lowestOpen, expiresAt, results] of saved) {
      this.#callers.set(caller, { lowestOpen, expiresAt, results: new Map(results) });
      this.#firstExpiry = Math.min(this.#firstExpiry, expiresAt);
    }
  }

  /** No caller is forgotten before this time. */
  get firstExpiry(): number {
    return this.#firstExpiry;
  }

  save(): SavedReceipts {
    return [...this.#callers].map(([id, { lowestOpen, expiresAt, results }]) => [
      id,
      lowestOpen,
      expiresAt,
      [...results],
    ]);
  }

  once({ caller: id, number, lowestOpen, beganAt }: CallId, now: number, run: () => Result): Result {
    let caller = this.#callers.get(id);
    const known = caller?.results.get(number);
    if (known) return known;
    if (number < (caller?.lowestOpen ?? 0) || beganAt + receiptMs <= now) return resultOf('too-old');
    if (!caller) this.#callers.set(id, (caller = { lowestOpen, expiresAt: 0, results: new Map() }));
    caller.expiresAt = Math.max(caller.expiresAt, beganAt + receiptMs);
    this.#firstExpiry = Math.min(this.#firstExpiry, caller.expiresAt);
    while (caller.lowestOpen < lowestOpen && caller.results.size > 0) caller.results.delete(caller.lowestOpen++);
    caller.lowestOpen = Math.max(caller.lowestOpen, lowestOpen);
    const result = run();
    caller.results.set(number, result);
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
