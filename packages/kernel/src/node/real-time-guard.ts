import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { EngramError } from '../index.js';

/**
 * The functions that give code the time and the random numbers of the machine. The module `node:timers` is not
 * replaced, because Node itself uses it.
 */
const forbidden: readonly (readonly [owner: object, name: string])[] = [
  ...[globalThis, timers].flatMap((owner) =>
    ['setTimeout', 'setInterval', 'setImmediate'].map((name) => [owner, name] as const),
  ),
  [Date, 'now'],
  [performance, 'now'],
  [AbortSignal, 'timeout'],
  [Math, 'random'],
  ...['randomBytes', 'randomInt', 'randomUUID'].map((name) => [crypto, name] as const),
];

export interface RealTimeGuard {
  /** The error of the first forbidden use, even if the calling code caught it. */
  readonly used: EngramError | undefined;
  /** Restores the original functions. A second call has no effect. */
  lift(): void;
}

let isForbidden = false;

/** Makes the clocks, timers and random numbers of this machine throw, in the whole process, until `lift` is called. */
export function forbidRealTime(): RealTimeGuard {
  if (isForbidden)
    throw new EngramError('assertion_failed', 'another world runs in this process', {
      hint: 'Await one runAsync before the next.',
    });
  isForbidden = true;
  let used: EngramError | undefined;
  const before = forbidden.map(([owner, name]) => Object.getOwnPropertyDescriptor(owner, name));
  for (const [owner, name] of forbidden) {
    const use = (): never => {
      const error = new EngramError(
        'assertion_failed',
        `${name} of the machine was used in virtual time, ${callerOf(use)}`,
        {
          hint: 'Take the time, timers and random numbers from the clock and the random stream that the code was given.',
        },
      );
      used ??= error;
      throw error;
    };
    Object.defineProperty(owner, name, { value: use, configurable: true, writable: true });
  }
  syncBuiltinESMExports();
  return {
    get used() {
      return used;
    },
    lift() {
      if (!isForbidden) return;
      isForbidden = false;
      for (const [index, [owner, name]] of forbidden.entries()) {
        const descriptor = before[index];
        // An inherited function, such as `performance.now`, is visible again once the replacement is deleted.
        if (descriptor) Object.defineProperty(owner, name, descriptor);
        else delete (owner as Record<string, unknown>)[name];
      }
      syncBuiltinESMExports();
    },
  };
}

function callerOf(use: () => never): string {
  const at: { stack?: string } = {};
  Error.captureStackTrace(at, use);
  return at.stack?.split('\n')[1]?.trim() ?? 'at an unknown place';
}
