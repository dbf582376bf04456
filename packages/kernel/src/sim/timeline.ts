import { assert } from '../assert.js';
import { mix32 } from '../hash.js';

/** A scheduled event. The object itself is the heap entry and carries its data, so nothing else is allocated. */
export abstract class SimEvent {
  /** Microseconds of virtual time. */
  declare at: number;
  /** Orders events of the same instant. */
  declare tie: number;
  /** Number of the event in the order of scheduling. It orders events with equal ties. */
  declare seq: number;
  declare cancelled: boolean;
  /** True while the event is in the heap. */
  declare queued: boolean;

  /**
   * Assigns the fields here instead of defining them in the class. Each subclass has its own shape, and defining fields
   * on objects of many shapes is slow in V8: it took an eighth of the time of a large run.
   */
  constructor() {
    this.at = 0;
    this.tie = 0;
    this.seq = 0;
    this.cancelled = false;
    this.queued = false;
  }

  abstract fire(): void;
  /** Called when the event was waiting for a paused process and that process was killed. */
  discarded(): void {
    // Most events leave nothing behind to account for.
  }
}

/**
 * A source of events: a node, a link or the world. The tie of an event depends only on the seed, on its source and on
 * how many events that source has scheduled. An additional event of one source never reorders those of other sources.
 */
export class TieBreaker {
  readonly key: number;
  count = 0;

  constructor(key: number) {
    this.key = key | 0;
  }
}

/** The most events that may be pending. More mean a runaway simulation. */
const pendingMax = 10_000_000;

/**
 * Virtual time: a binary heap ordered by `(at, tie, seq)`. The order of events of one instant depends on the seed, not
 * on the order of scheduling. Cancelled events stay until they reach the top of the heap or are more than half of it.
 */
export class EventQueue {
  now = 0;
  readonly #tieKey: number;
  #heap: SimEvent[] = [];
  #cancelled = 0;
  #seq = 0;

  constructor(tieKey: number) {
    this.#tieKey = tieKey;
  }

  get pending(): number {
    return this.#heap.length - this.#cancelled;
  }

  schedule(event: SimEvent, at: number, source: TieBreaker): void {
    // Formatting these messages for every event would cost more than scheduling it.
    if (!(at >= this.now)) assert(false, `nothing can be scheduled in the past: ${at} < ${this.now}`);
    if (this.#heap.length >= pendingMax) assert(false, `more than ${pendingMax} events are pending`);
    event.at = at;
    event.seq = this.#seq++;
    event.tie = scattered(source.count++, scattered(source.key, this.#tieKey));
    this.#push(event);
  }

  /** Schedules an event before all others of this instant, to continue work that was interrupted. */
  scheduleFirst(event: SimEvent): void {
    event.at = this.now;
    event.seq = this.#seq++;
    event.tie = -1;
    this.#push(event);
  }

  /** Has no effect on an event that has fired or is already cancelled. */
  cancel(event: SimEvent): void {
    if (event.cancelled) return;
    event.cancelled = true;
    if (!event.queued) return;
    this.#cancelled++;
    if (this.#cancelled > 64 && this.#cancelled * 2 > this.#heap.length) this.#compact();
  }

  /** Returns the next event without removing it; undefined if no event is left. */
  peek(): SimEvent | undefined {
    for (let first = this.#heap[0]; first !== undefined; first = this.#heap[0]) {
      if (!first.cancelled) return first;
      this.#cancelled--;
      this.pop();
    }
    return undefined;
  }

  /** Removes the event that `peek` returned. */
  pop(): void {
    const first = this.#heap[0];
    const last = this.#heap.pop();
    if (first === undefined || last === undefined) return;
    first.queued = false;
    if (this.#heap.length === 0) return;
    this.#heap[0] = last;
    this.#siftDown(0);
  }

  #push(event: SimEvent): void {
    event.queued = true;
    this.#heap.push(event);
    this.#siftUp(this.#heap.length - 1);
  }

  #compact(): void {
    this.#heap = this.#heap.filter((event) => !event.cancelled);
    this.#cancelled = 0;
    for (let i = (this.#heap.length >> 1) - 1; i >= 0; i--) this.#siftDown(i);
  }

  #siftUp(start: number): void {
    const heap = this.#heap;
    const event = heap[start] as SimEvent;
    let hole = start;
    while (hole > 0) {
      const up = (hole - 1) >> 1;
      const parent = heap[up] as SimEvent;
      if (!before(event, parent)) break;
      heap[hole] = parent;
      hole = up;
    }
    heap[hole] = event;
  }

  #siftDown(start: number): void {
    const heap = this.#heap;
    const event = heap[start] as SimEvent;
    const leaves = heap.length >> 1;
    let hole = start;
    while (hole < leaves) {
      let child = 2 * hole + 1;
      if (child + 1 < heap.length && before(heap[child + 1] as SimEvent, heap[child] as SimEvent)) child++;
      if (!before(heap[child] as SimEvent, event)) break;
      heap[hole] = heap[child] as SimEvent;
      hole = child;
    }
    heap[hole] = event;
  }
}

function before(a: SimEvent, b: SimEvent): boolean {
  if (a.at !== b.at) return a.at < b.at;
  if (a.tie !== b.tie) return a.tie < b.tie;
  return a.seq < b.seq;
}

/** A scrambled counter. Every key gives another order, without a random stream. */
export function scattered(count: number, key: number): number {
  // 31 bits, so that it is a small integer and never below the -1 of `scheduleFirst`.
  return mix32(Math.imul(count, 0x9e3779b1) ^ key) >>> 1;
}
