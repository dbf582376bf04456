import { setImmediate } from 'node:timers';
import { after, plusMs, type Clock } from '@engram/kernel';
import { backgroundClock, isOutOfMemory } from '@engram/kernel/internal/node';
import { backlogBytesMax } from '../../core/backlog/backlog-limit.js';
import type { IndexThread } from '../../core/backlog/index-thread.js';
import { textWeights } from '../../core/backlog/text-changes.js';
import { weightAtOnce, type ReadingPace, type SteppedReader } from '../../core/backlog/unread-texts.js';
import type { GuardedTable } from '../../core/table/guarded-table.js';
import type { MemoryTable } from '../../core/table/memory-table.js';

/** How long the requests of one turn may index. Catching up takes as long again. */
const turnMs = 6;
/** In virtual time work has no duration, so a step counts as this long. */
const virtualStepMs = turnMs / 16;
/** Less is carried over to the next turn, which saves most turns a callback. */
const carriedMsMax = turnMs / 4;
/** Bounds the RAM of texts that wait: 32 long ones, or 8 192 short ones. Beyond it, whoever adds a text reads as much. */
export const backlogWeightMax = 32 * textWeights.max;
/** But only so many steps in one turn, because a text of a megabyte takes thousands. */
const forcedStepsMax = 256;
/** Beyond this, the RAM counts for more than the length of a turn. It is above the 100 texts of one step of a forget. */
export const backlogWeightMost = 4 * backlogWeightMax;
/** A table that stays behind gets another `turnMs` after each so many turns, so that steady writes cannot starve its recalls. */
const patientTurns = 256;

/** Fake timers in a host's test would discard the one pending callback, and no index would catch up again. */
const realImmediate = setImmediate;

interface Waiter {
  readonly isOver: () => boolean;
  readonly resolve: () => void;
}

interface Backlog {
  weight: number;
  turns: number;
}

/**
 * Decides who works off the backlogs of a store: the index thread, or the main thread for a limited time in each turn of the event loop.
 * A table that the main thread has left texts in is behind. All who wait for a backlog wait here.
 */
export class IndexingPace implements ReadingPace {
  thread: IndexThread | undefined;
  /** Hears that a backlog has become shorter. Must not call a table. */
  onProgress: (() => void) | undefined;
  readonly #waiters = new Set<Waiter>();
  readonly #clock: Clock | undefined;
  /** The first is the next to catch up. */
  readonly #behind = new Map<SteppedReader, Backlog>();
  #weight = 0;
  #spentMs = 0;
  #forcedSteps = 0;
  #cancelLater: (() => void) | undefined;
  #isScheduled = false;
  #isClosed = false;

  /** @param clock Only in virtual time. */
  constructor(clock: Clock | undefined) {
    this.#clock = clock;
  }

  /** Whether the main thread has more texts to read than `backlogWeightMax`. */
  get isOverloaded(): boolean {
    return this.#weight > backlogWeightMax;
  }

  read(reader: SteppedReader): void {
    const { texts } = reader;
    if (!this.isBehind(reader)) {
      // A short text costs about as much as the rest of its write, and a later turn would only hold up the response.
      if (texts.weight <= weightAtOnce) while (texts.isNextShort) texts.step();
      if (texts.weight > 0) this.#readUntil(turnMs, reader);
    }
    this.#note(reader);
    if (this.#weight > backlogWeightMost) this.#force(reader, backlogWeightMost, Infinity);
    else if (this.isOverloaded) this.#force(reader, backlogWeightMax, forcedStepsMax);
    if (this.#spentMs > carriedMsMax) this.#schedule();
  }

  /** Reads nothing in this turn. */
  readLater(reader: SteppedReader): void {
    if (!this.#isClosed) this.#note(reader);
  }

  isBehind(reader: SteppedReader): boolean {
    return this.#weight > 0 && this.#behind.has(reader);
  }

  done(reader: SteppedReader): void {
    const backlog = this.#behind.get(reader);
    if (backlog === undefined) return;
    // The turn that is scheduled for it tells the waiters.
    this.#behind.delete(reader);
    this.#weight -= backlog.weight;
  }

  lend(table: MemoryTable): boolean {
    return !this.isBehind(table) && this.thread?.takes(table) === true;
  }

  isLent(table: MemoryTable): boolean {
    return this.thread?.has(table) === true;
  }

  gathers(table: MemoryTable): boolean {
    return this.thread?.gathers(table) === true;
  }

  pause(table: MemoryTable): void {
    this.thread?.pause(table);
  }

  takeBack(table: MemoryTable): void {
    this.thread?.takeBack(table);
  }

  released(table: MemoryTable): void {
    this.thread?.released(table);
    this.done(table);
    this.progressed();
  }

  nextTurn(step: () => void): void {
    // Virtual time must pass, or no request or fault would ever meet a table that is behind.
    if (this.#clock) this.#clock.schedule(plusMs(this.#clock.now(), turnMs), step);
    else realImmediate(step);
  }

  later(ms: number, step: () => void): void {
    if (this.#isClosed) return;
    this.#cancelLater ??= after(this.#clock ?? backgroundClock, ms, () => {
      this.#cancelLater = undefined;
      step();
    });
  }

  progressed(): void {
    for (const waiter of this.#waiters) if (waiter.isOver() && this.#waiters.delete(waiter)) waiter.resolve();
    this.onProgress?.();
  }

  /** Undefined if the wait is over already. It also ends with the store. @param isOver Is asked whenever a backlog has become shorter. */
  until(isOver: () => boolean): Promise<void> | undefined {
    if (this.#isClosed || isOver()) return undefined;
    return new Promise((resolve) => this.#waiters.add({ isOver, resolve }));
  }

  /** Whether the writers of a table are to wait for its backlog. All tables that are lent share the index thread, and so the limit. */
  isFull(table: GuardedTable): boolean {
    const lentBytes = table.asApplied.isLent ? this.thread!.bytes : 0;
    return !table.isReleased && table.waitingBytes + lentBytes > backlogBytesMax(table.size);
  }

  /** Undefined unless it is behind. @param goesOn Is asked in each turn, and can end the wait. */
  caughtUp(reader: SteppedReader | undefined, goesOn?: () => boolean): Promise<void> | undefined {
    if (reader === undefined || !this.isBehind(reader)) return undefined;
    return this.until(() => !this.isBehind(reader) || goesOn?.() === false);
  }

  /** Waits for the tables that are behind now. */
  async allCaughtUp(signal?: AbortSignal): Promise<void> {
    for (const reader of [...this.#behind.keys()]) await this.caughtUp(reader, () => signal?.aborted !== true);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelLater?.();
    this.thread?.end();
    this.thread = undefined;
    for (const reader of this.#behind.keys()) this.done(reader);
    for (const { resolve } of this.#waiters) resolve();
    this.#waiters.clear();
  }

  /** Reads what is beyond a limit, and at least as much as one long text. */
  #force(reader: SteppedReader, weightMax: number, stepsMax: number): void {
    const { texts } = reader;
    const left = Math.max(0, texts.weight - Math.max(textWeights.max, this.#weight - weightMax));
    for (; texts.weight > left && this.#forcedSteps < stepsMax; this.#forcedSteps++) texts.step();
    this.#note(reader);
  }

  #readUntil(spentMsMax: number, { texts }: SteppedReader): void {
    const zeroMs = this.#clock ? 0 : performance.now() - this.#spentMs;
    while (texts.weight > 0 && this.#spentMs < spentMsMax) {
      texts.step();
      this.#spentMs = this.#clock ? this.#spentMs + virtualStepMs : performance.now() - zeroMs;
    }
  }

  #note(reader: SteppedReader): void {
    const { weight } = reader.texts;
    if (weight === 0) return this.done(reader);
    const backlog = this.#behind.get(reader) ?? { weight: 0, turns: 0 };
    this.#weight += weight - backlog.weight;
    backlog.weight = weight;
    this.#behind.set(reader, backlog);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.nextTurn(() => this.#turn());
  }

  #turn(): void {
    this.#isScheduled = false;
    this.#forcedSteps = 0;
    this.#spentMs = 0;
    try {
      this.#catchUp();
    } finally {
      this.#spentMs = 0;
      if (this.#behind.size > 0) this.#schedule();
      this.progressed();
    }
  }

  #catchUp(): void {
    for (const [reader, backlog] of this.#behind) {
      if (this.#spentMs >= turnMs) break;
      this.#behind.delete(reader);
      this.#behind.set(reader, backlog);
      try {
        this.#readUntil(turnMs * Math.ceil(++backlog.turns / patientTurns), reader);
        this.#note(reader);
      } catch (error) {
        this.done(reader);
        if (!isOutOfMemory(error) || reader.owner === undefined) throw error;
        reader.owner.dropIndex();
      }
    }
  }
}
