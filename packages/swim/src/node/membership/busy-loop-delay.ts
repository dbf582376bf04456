import { monitorEventLoopDelay, performance, type EventLoopUtilization } from 'node:perf_hooks';
import type { LoopDelay } from './event-loop-stalls.js';

/**
 * The longest delay of the event loop since the last `reset`, in nanoseconds. Node measures it with a timer, which wakes a
 * process at rest ten times a second and more. So this class lets Node measure only while the process is busy. Otherwise no
 * turn of the loop can have taken longer than all of them together, and that is known without a timer.
 */
export class BusyLoopDelay implements LoopDelay {
  readonly #resolutionMs: number;
  readonly #measured: LoopDelay;
  readonly #utilization: () => Pick<EventLoopUtilization, 'active' | 'idle'>;
  #before: Pick<EventLoopUtilization, 'active' | 'idle'>;
  #isMeasuring = false;

  constructor(
    resolutionMs: number,
    measured: LoopDelay = monitorEventLoopDelay({ resolution: resolutionMs }),
    utilization = (): Pick<EventLoopUtilization, 'active' | 'idle'> => performance.eventLoopUtilization(),
  ) {
    this.#resolutionMs = resolutionMs;
    this.#measured = measured;
    this.#utilization = utilization;
    this.#before = utilization();
  }

  get max(): number {
    return this.#isMeasuring
      ? this.#measured.max
      : (this.#utilization().active - this.#before.active + this.#resolutionMs) * 1e6;
  }

  /** Does nothing: the measurement begins once the process is busy. */
  enable(): boolean {
    return true;
  }

  disable(): boolean {
    this.#isMeasuring = false;
    return this.#measured.disable();
  }

  reset(): void {
    const { active, idle } = this.#utilization();
    const activeMs = active - this.#before.active;
    const passedMs = activeMs + idle - this.#before.idle;
    this.#before = { active, idle };
    if (this.#isMeasuring) this.#measured.reset();
    // Too short a time says nothing about how busy the process is.
    if (passedMs < this.#resolutionMs) return;
    const isBusy = activeMs >= this.#resolutionMs;
    if (isBusy && !this.#isMeasuring) this.#measured.enable();
    if (!isBusy && this.#isMeasuring) this.#measured.disable();
    this.#isMeasuring = isBusy;
  }
}
