import { AsyncResource } from 'node:async_hooks';
import type { TimerOptions } from 'node:timers';
import type { Clock, Instant } from '@engram/kernel';
import type { Call } from './switches.js';

const delayMsMax = 2 ** 31 - 1;
/** One turn of the event loop. */
const immediateUs = 100;
/** Far above the ids of real timers. */
const firstId = 2 ** 40;

/** The world shuffles the events of one instant, but Node.js runs such timers in the order in which they were set. */
export class TimerQueue {
  readonly #clock: Pick<Clock, 'now' | 'schedule'>;
  readonly #due = new Map<number, { readonly runs: Set<() => void>; readonly events: Set<() => void> }>();

  constructor(clock: Pick<Clock, 'now' | 'schedule'>) {
    this.#clock = clock;
  }

  /** Returns the function that cancels it. */
  add(delayUs: number, run: () => void): () => void {
    const at = this.#clock.now() + delayUs;
    if (!this.#due.has(at)) this.#due.set(at, { runs: new Set(), events: new Set() });
    const { runs, events } = this.#due.get(at)!;
    const remove = (one: () => void, cancel: () => void): void => {
      runs.delete(one);
      events.delete(cancel);
      if (runs.size === 0) this.#due.delete(at);
    };
    const event = this.#clock.schedule(at as Instant, () => {
      const [first] = runs;
      remove(first!, event);
      first!();
    });
    runs.add(run);
    events.add(event);
    return () => {
      if (!runs.has(run)) return;
      const [cancel] = events;
      remove(run, cancel!);
      cancel!();
    };
  }
}

/** The timers of a run that were converted to numbers. */
export type TimerIds = Timer[];

/** Stands for a `Timeout` or an `Immediate` of Node.js. */
class Timer {
  /** The real `clearTimeout` resets this, so a copy of that function works too. */
  _onTimeout: (() => void) | null;
  /** Keeps the real functions from looking for this timer in their lists. */
  readonly _destroyed = true;
  readonly #context = new AsyncResource('SimulatedTimer');
  readonly #arm: (run: () => void) => () => void;
  readonly #repeats: boolean;
  readonly #ids: TimerIds;
  #id: number | undefined;
  #cancel: (() => void) | undefined;
  #hasRef = true;

  constructor(run: () => void, arm: (run: () => void) => () => void, repeats: boolean, ids: TimerIds) {
    this._onTimeout = run;
    this.#arm = arm;
    this.#repeats = repeats;
    this.#ids = ids;
    this.refresh();
  }

  refresh(): this {
    this.#cancel?.();
    if (this._onTimeout) this.#cancel = this.#arm(() => this.#fire());
    return this;
  }

  close(): this {
    this._onTimeout = null;
    this.#cancel?.();
    return this;
  }

  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  [Symbol.toPrimitive](): number {
    return (this.#id ??= firstId + this.#ids.push(this) - 1);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #fire(): void {
    if (this._onTimeout) this.#context.runInAsyncScope(this._onTimeout);
    if (this.#repeats) this.refresh();
  }
}

/** As in Node.js, a delay that is out of range is one millisecond. */
const microsOf = (ms: unknown): number =>
  1_000 * (Number(ms) >= 1 && Number(ms) <= delayMsMax ? Math.trunc(Number(ms)) : 1);

const abortError = ({ reason: cause }: AbortSignal): Error =>
  Object.assign(new Error('The operation was aborted', { cause }), { name: 'AbortError', code: 'ABORT_ERR' });

/** The timer functions of one process. Invalid arguments go to the real function, which throws. */
export function simulatedTimers(queue: TimerQueue, ids: TimerIds) {
  const start = (delayUs: number, run: () => void, repeats = false): Timer =>
    new Timer(run, (fire) => queue.add(delayUs, fire), repeats, ids);

  const set = ({ name, args, real }: Call): unknown => {
    const [run, ...rest] = args;
    if (typeof run !== 'function') return real(...args);
    const delayUs = name === 'setImmediate' ? immediateUs : microsOf(rest.shift());
    const timer: Timer = start(delayUs, () => run.apply(timer, rest), name === 'setInterval');
    return timer;
  };

  const clear = ({ args: [given], real }: Call): void => {
    const timer = typeof given === 'number' || typeof given === 'string' ? ids[Number(given) - firstId] : given;
    if (timer instanceof Timer) timer.close();
    else real(given);
  };

  const wait = (delayUs: number, value: unknown, options: unknown = {}): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const { signal } = options as TimerOptions;
      if (signal?.aborted) throw abortError(signal);
      const abort = (): void => (timer.close(), reject(abortError(signal!)));
      signal?.addEventListener('abort', abort, { once: true });
      const timer = start(delayUs, () => (signal?.removeEventListener('abort', abort), resolve(value)));
    });

  async function* ticks({ args: [ms, value, options = {}] }: Call): AsyncGenerator<unknown> {
    const { signal } = options as TimerOptions;
    let due = 0;
    let wake: (() => void) | undefined;
    const timer = start(microsOf(ms), () => (due++, wake?.()), true);
    const abort = (): void => (timer.close(), wake?.());
    try {
      signal?.addEventListener('abort', abort);
      while (!signal?.aborted) {
        if (due === 0) await new Promise<void>((resolve) => (wake = resolve));
        for (; due > 0; due--) yield value;
      }
      throw abortError(signal);
    } finally {
      timer.close();
      signal?.removeEventListener('abort', abort);
    }
  }

  const functions: Record<string, (call: Call) => unknown> = {
    setTimeout: set,
    setInterval: set,
    setImmediate: set,
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
    'promises.setTimeout': ({ args: [ms, value, options] }) => wait(microsOf(ms), value, options),
    'promises.setImmediate': ({ args: [value, options] }) => wait(immediateUs, value, options),
    'promises.setInterval': ticks,
    'scheduler.wait': ({ args: [ms, options] }) => wait(microsOf(ms), undefined, options),
    'scheduler.yield': () => wait(immediateUs, undefined),
    'AbortSignal.timeout'({ args: [ms], real }) {
      if (typeof ms !== 'number' || ms >>> 0 !== ms) return real(ms);
      const controller = new AbortController();
      start(microsOf(ms), () =>
        controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
      );
      return controller.signal;
    },
  };
  return { functions, soon: (run: () => void): void => void start(immediateUs, run) };
}
