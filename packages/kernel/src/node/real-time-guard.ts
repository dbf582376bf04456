import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { EngramError } from '../index.js';

type AnyFunction = (...args: unknown[]) => unknown;

/**
 * The functions that give code the time and the random numbers of the machine. The module `node:timers` is not
 * replaced, because Node itself uses it.
 */
const forbidden: readonly (readonly [owner: object, name: string, what?: string])[] = [
  ...[globalThis, timers].flatMap((owner) =>
    ['setTimeout', 'setInterval', 'setImmediate'].map((name) => [owner, name] as const),
  ),
  [Date, 'now', 'Date.now'],
  [performance, 'now', 'performance.now'],
  [AbortSignal, 'timeout', 'AbortSignal.timeout'],
  [Math, 'random', 'Math.random'],
  ...['randomBytes', 'randomInt', 'randomUUID'].map((name) => [crypto, name] as const),
];

let isForbidden = false;

/** Makes the clocks, timers and random numbers of this machine throw, in the whole process, until `lift` is called. */
export class RealTimeGuard {
  /** The error of the first forbidden use, even if the calling code caught it. */
  used: EngramError | undefined;
  /** False while the real event loop has a turn. Everything works as usual then. */
  isWatching = true;
  hint = 'Take the time, timers and random numbers from the clock and the random stream that the code was given.';
  readonly #undo: (() => void)[] = [];

  /** @param extend Forbids or replaces more. */
  constructor(extend?: (guard: RealTimeGuard) => void) {
    if (isForbidden)
      throw new EngramError('assertion_failed', 'another world runs in this process', {
        hint: 'Await one runAsync before the next.',
      });
    extend?.(this);
    isForbidden = true;
    for (const [owner, name, what] of forbidden) this.forbid(owner, name, what);
    // Jest maps the stack of each error with a library that sorts around random pivots.
    this.intercept(Error, 'prepareStackTrace', {
      apply: (real, self, args) => {
        const { isWatching } = this;
        this.isWatching = false;
        try {
          return Reflect.apply(real, self, args) as unknown;
        } finally {
          this.isWatching = isWatching;
        }
      },
    });
    syncBuiltinESMExports();
  }

  forbid(owner: object, name: string, what = name): void {
    const apply = (real: AnyFunction, self: unknown, args: unknown[]): unknown => {
      if (this.isWatching) throw this.report(what, apply);
      return Reflect.apply(real, self, args);
    };
    this.intercept(owner, name, { apply });
  }

  /** Replaces a function with a proxy of it, if this runtime has the function. */
  intercept(owner: object, name: string, traps: ProxyHandler<AnyFunction>): void {
    const real: unknown = Reflect.get(owner, name);
    if (typeof real !== 'function') return;
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { value: new Proxy(real, traps), configurable: true, writable: true });
    // An inherited function, such as `performance.now`, is visible again once the replacement is deleted.
    this.onLift(() => (before ? Object.defineProperty(owner, name, before) : Reflect.deleteProperty(owner, name)));
  }

  /** Fails the run, and names the code that has called `trap`. */
  report(what: string, trap: (...args: never[]) => unknown): EngramError {
    const message = `${what} of the machine was used in virtual time, ${callerOf(trap)}`;
    const error = new EngramError('assertion_failed', message, { hint: this.hint });
    this.used ??= error;
    return error;
  }

  onLift(undo: () => void): void {
    this.#undo.unshift(undo);
  }

  /** Restores the original functions. */
  lift(): void {
    isForbidden = false;
    this.isWatching = false;
    for (const undo of this.#undo.splice(0)) undo();
    syncBuiltinESMExports();
  }
}

/** The nearest caller outside Node.js and installed packages, or else the nearest of all. */
function callerOf(trap: (...args: never[]) => unknown): string {
  const at: { stack?: string } = {};
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 50;
  Error.captureStackTrace(at, trap);
  Error.stackTraceLimit = stackTraceLimit;
  const frames = (at.stack?.split('\n') ?? []).filter((frame) => /:\d+\)?$/.test(frame) && !/[ (]node:/.test(frame));
  return (frames.find((frame) => !frame.includes('node_modules')) ?? frames[0])?.trim() ?? 'at an unknown place';
}
