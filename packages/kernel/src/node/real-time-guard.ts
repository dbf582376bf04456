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
  /** What runs: an event of the world, the promises that it has settled, or a turn of the real event loop. */
  phase: 'event' | 'promises' | 'turn' = 'promises';
  isSuspended = false;
  hint = 'Take the time, timers and random numbers from the clock and the random stream that the code was given.';
  readonly #hasOwnSetUp: boolean;
  readonly #undo: (() => void)[] = [];

  /** @param setUp Forbids and replaces functions, in place of the usual ones. */
  constructor(setUp?: (guard: RealTimeGuard) => void) {
    if (isForbidden)
      throw new EngramError('assertion_failed', 'another world runs in this process', {
        hint: 'Await one runAsync before the next.',
      });
    this.#hasOwnSetUp = setUp !== undefined;
    if (setUp) setUp(this);
    else for (const [owner, name, what] of forbidden) this.forbid(owner, name, what);
    isForbidden = true;
    // Jest maps the stack of each error with a library that sorts around random pivots.
    this.intercept(Error, 'prepareStackTrace', {
      apply: (real, self, args) => this.suspend(() => Reflect.apply(real, self, args) as unknown),
    });
    syncBuiltinESMExports();
  }

  /** While this is false, everything works as usual. */
  get isWatching(): boolean {
    return this.phase !== 'turn' && !this.isSuspended;
  }

  /** Runs code that is no part of the simulation. */
  suspend<Result>(run: () => Result): Result {
    const { isSuspended } = this;
    this.isSuspended = true;
    try {
      return run();
    } finally {
      this.isSuspended = isSuspended;
    }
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
    if (typeof real === 'function') this.replace(owner, name, { value: new Proxy(real, traps), writable: true });
  }

  replace(owner: object, name: string, property: PropertyDescriptor): void {
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { ...property, configurable: true });
    // An inherited function, such as `performance.now`, is visible again once the replacement is deleted.
    this.onLift(() => (before ? Object.defineProperty(owner, name, before) : Reflect.deleteProperty(owner, name)));
  }

  /** Fails the run, and names the code that has called `trap`. */
  report(what: string, trap: (...args: never[]) => unknown, hint = this.hint): EngramError {
    const message = `${what} of the machine was used in virtual time, ${placeOf(stackBelow(trap))}`;
    const error = new EngramError('assertion_failed', message, { hint });
    this.used ??= error;
    return error;
  }

  onLift(undo: () => void): void {
    this.#undo.unshift(undo);
  }

  /** Restores the original functions. */
  lift(): void {
    isForbidden = false;
    this.phase = 'turn';
    for (const undo of this.#undo.splice(0)) undo();
    if (this.#hasOwnSetUp) return syncBuiltinESMExports();
    // That takes a millisecond, and the next run often follows at once. Until then, the proxies pass all calls on.
    process.nextTick(() => isForbidden || syncBuiltinESMExports());
  }
}

export interface Stack {
  stack?: string;
}

export function stackBelow(trap: (...args: never[]) => unknown): Stack {
  const at: Stack = {};
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 50;
  Error.captureStackTrace(at, trap);
  Error.stackTraceLimit = stackTraceLimit;
  return at;
}

/** The nearest caller outside Node.js and installed packages, with the package that it has called, or else the nearest of all. */
export function placeOf({ stack }: Stack): string {
  const frames = (stack?.split('\n') ?? []).filter((frame) => /:\d+\)?$/.test(frame) && !/[ (]node:/.test(frame));
  const own = frames.find((frame) => !frame.includes('node_modules'))?.trim();
  if (own === undefined) return frames[0]?.trim() ?? 'at an unknown place';
  const through = /.*node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/.exec(frames[0]!)?.[1];
  return through === undefined ? own : `${own}, through ${through}`;
}
