import { msBetween, type Clock, type Instant } from '@engram/kernel';
import { BusyLoopDelay } from './busy-loop-delay.js';

export interface StallOptions {
  /** Shorter stalls are not reported. */
  readonly stallMs: number;
  /** A counter that grows with everything that is received. */
  readonly received: () => number;
  /** The event loop was blocked for about this long, although the wake that detects it is on time. */
  readonly onStalled: (ms: number) => void;
  /** After a stall: everything that was waiting in the sockets has been read. */
  readonly onDrained: () => void;
  readonly loopDelay?: LoopDelay;
  /** Runs the callback after the next poll of the sockets. @default setImmediate */
  readonly afterPoll?: (run: () => void) => void;
}

/** The part of `monitorEventLoopDelay` that is used here. Nanoseconds. */
export interface LoopDelay {
  readonly max: number;
  enable(): boolean;
  disable(): boolean;
  reset(): void;
}

/**
 * Turns without new input before the sockets count as drained. A connection appears in one turn, its bytes in the
 * next.
 */
const quietTurns = 2;
/** Under constant load there is always new input. After this many turns it no longer belongs to the stall. */
const turnsMax = 256;

/**
 * Tells the core when this process could not run. Node makes the effect of a stall worse: it runs timers first, so a
 * probe would time out while its answer is still unread in the socket.
 *
 *     stall ... | timers: late wake -> detection pauses | poll: read | immediate: no input? -> inbound-drained
 *
 * One turn reads a limited number of datagrams, so the sockets count as drained when turns bring nothing new. A
 * stall may also end before the next wake is due, and the wake is then on time. Node's own delay measurement detects
 * it.
 */
export class EventLoopStalls {
  readonly #options: StallOptions;
  readonly #loopDelay: LoopDelay;
  readonly #resolutionMs: number;
  readonly #afterPoll: (run: () => void) => void;
  readonly #clock: Clock;
  /** Deadline of the pending wake. */
  #dueAt: Instant | undefined;
  /** The last check found a late wake. Node's measurement of the same stall may only appear in the next check. */
  #isTold = false;
  #draining = false;
  #stopped = false;

  constructor(clock: Clock, options: StallOptions) {
    this.#clock = clock;
    this.#options = options;
    // A coarse resolution, because each sample wakes the process, and the stalls of interest are several times
    // longer.
    this.#resolutionMs = Math.max(10, Math.min(100, Math.round(options.stallMs / 2)));
    this.#loopDelay = options.loopDelay ?? new BusyLoopDelay(this.#resolutionMs);
    this.#afterPoll = options.afterPoll ?? ((run) => void setImmediate(run));
    this.#loopDelay.enable();
  }

  stop(): void {
    this.#stopped = true;
    this.#loopDelay.disable();
  }

  /**
   * The clock for one driver. It checks for a stall before each callback. The result of the check may cancel the
   * callback.
   */
  readonly clock: Clock = {
    now: () => this.#clock.now(),
    schedule: (at, run) => {
      let isWanted = true;
      // Nothing was due since the last check or the start. Delays in that time, such as loading modules, had no
      // effect.
      if (this.#dueAt === undefined) this.#loopDelay.reset();
      this.#dueAt = at;
      const cancel = this.#clock.schedule(at, () => {
        this.#look(msBetween(at, this.#clock.now()));
        if (isWanted) run();
      });
      return () => {
        isWanted = false;
        cancel();
      };
    },
    soon: (run) => this.#clock.soon(run),
  };

  /** Must be called before input is passed to the core, because input may arrive before an overdue wake. */
  beforeInput(): void {
    if (this.#dueAt === undefined) return;
    const lateMs = msBetween(this.#dueAt, this.#clock.now());
    if (lateMs > this.#options.stallMs) this.#look(lateMs);
  }

  #look(lateMs: number): void {
    if (this.#stopped) return;
    this.#dueAt = undefined;
    const { stallMs } = this.#options;
    const stoodMs = this.#isTold ? 0 : this.#loopDelay.max / 1e6 - this.#resolutionMs;
    this.#loopDelay.reset();
    const isLate = lateMs > stallMs;
    this.#isTold = isLate;
    if (!isLate && !(stoodMs > stallMs)) return;
    // The core detects a late wake itself.
    if (!isLate) this.#options.onStalled(Math.round(stoodMs));
    this.#drain();
  }

  #drain(): void {
    if (this.#draining) return;
    this.#draining = true;
    let received = this.#options.received();
    let quiet = 0;
    let turns = 0;
    const turn = (): void => {
      if (this.#stopped) return;
      const now = this.#options.received();
      quiet = now === received ? quiet + 1 : 0;
      received = now;
      if (quiet < quietTurns && ++turns < turnsMax) return this.#afterPoll(turn);
      this.#draining = false;
      this.#options.onDrained();
    };
    this.#afterPoll(turn);
  }
}
