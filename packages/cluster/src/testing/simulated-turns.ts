import { EngramError, type Clock } from '@engram/kernel';
import { checkedController } from '../node/turns/checked-signal.js';
import type { Turn, TurnOptions } from '../node/turns/turn.js';

/** The process in which a call of `lead` or `lock` runs. */
export interface TurnProcess {
  readonly clock: Clock;
  isAlive(): boolean;
}

/**
 * The function of a test may wait for the time of the world, which goes on while its process is paused or dead. The node hears
 * of its end only as an event of its own. The function finds its signal aborted once the process is dead.
 */
export function workIn<Result>(
  process: TurnProcess,
  work: (turn: Turn) => Result | PromiseLike<Result>,
): (turn: Turn) => Result | PromiseLike<Result> {
  if (typeof work !== 'function') return work;
  return async ({ signal, token }) => {
    const controller = checkedController(() => {
      if (!process.isAlive()) controller.abort(new EngramError('shutting_down', 'The process was killed.'));
      else if (signal.aborted) controller.abort(signal.reason);
    });
    signal.addEventListener('abort', () => controller.abort(signal.reason));
    try {
      return await work({ signal: controller.signal, token });
    } finally {
      await new Promise<void>((arrived) => process.isAlive() && process.clock.soon(arrived));
    }
  };
}

/** Makes a call with a signal that aborts as an event of the process. */
export async function withSignalIn<Result>(
  process: TurnProcess,
  options: TurnOptions | undefined,
  call: (options: TurnOptions | undefined) => Promise<Result>,
): Promise<Result> {
  const signal = options?.signal;
  if (!(signal instanceof AbortSignal) || signal.aborted) return call(options);
  const controller = new AbortController();
  const onAbort = (): void => {
    if (process.isAlive()) process.clock.soon(() => controller.abort(signal.reason));
  };
  signal.addEventListener('abort', onAbort);
  try {
    return await call({ ...options, signal: controller.signal });
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}
