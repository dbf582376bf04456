import { refuseSimulated } from './simulated-caller.js';

/** How long work runs before it yields. Well below the delay that a lease or a probe of the cluster can tolerate. */
const turnMs = 10;

/**
 * How long short work runs before it yields. A write needs several turns of the event loop for its log, and waits in each
 * of them for the recalls that run first.
 */
const shortTurnMs = 1;

/** Work that waits for its next turn, in order of arrival. */
const waiting: (() => void)[] = [];

/**
 * Splits long work into turns and serves all other work in between. Regardless of how many long tasks run at the
 * same time, other work waits for one turn only.
 *
 * ```ts
 * const work = new LongWork();
 * for (const item of items) {
 *   take(item);
 *   await work.step();
 * }
 * ```
 */
export class LongWork {
  readonly #turnMs: number;
  #beganMs = performance.now();

  /** @param longestMs How long the work runs before it yields. @default 10 */
  constructor(longestMs = turnMs) {
    this.#turnMs = longestMs;
  }

  /** Whether the turn is over. Work with thousands of tiny parts awaits `step` only then, because awaiting takes time. */
  get isDue(): boolean {
    return performance.now() - this.#beganMs >= this.#turnMs;
  }

  /** Must be awaited after each small part of the work. */
  async step(): Promise<void> {
    if (!this.isDue) return;
    await nextTurn();
    this.#beganMs = performance.now();
  }
}

let areTurnsLong = false;
let turnBeganMs = 0;
let turnIsKnown = false;
/** Resolves when the latest caller may work. */
let latest: Promise<void> = Promise.resolve();

/**
 * Must be awaited directly before work that is short by itself but may be requested a thousand times at once. Such work
 * is then split into turns as well.
 */
export function turnForShortWork(): Promise<void> {
  refuseSimulated('the event loop', turnForShortWork);
  // Each looks at the clock only after the one before has worked. Otherwise those that begin together would all find
  // that there is time.
  latest = latest.then(waitIfDue);
  return latest;
}

/** While this is on, short work gets the turns of long work: more of it is done, and everything else waits longer. */
export function lengthenShortTurns(isOn: boolean): void {
  areTurnsLong = isOn;
}

function waitIfDue(): Promise<void> | undefined {
  if (!turnIsKnown) {
    turnIsKnown = true;
    turnBeganMs = performance.now();
    setImmediate(() => (turnIsKnown = false));
  }
  return performance.now() - turnBeganMs >= (areTurnsLong ? turnMs : shortTurnMs) ? nextTurn() : undefined;
}

/** Resolves after other waiting work has run. */
export function nextTurn(): Promise<void> {
  refuseSimulated('the event loop', nextTurn);
  return new Promise((resolve) => {
    if (waiting.push(resolve) === 1) setImmediate(takeTurns);
  });
}

/**
 * An immediate that is set inside an immediate runs only after the event loop has polled the network and the timers.
 */
function takeTurns(): void {
  waiting.shift()?.();
  if (waiting.length > 0) setImmediate(takeTurns);
}
