import { EngramError } from '../index.js';
import { isError } from '../realms.js';
import type { RunLimits, RunResult, SimWorld } from '../sim/index.js';
import { forbidRealTime } from './real-time-guard.js';

/** After this many events the real event loop gets a turn, so that the timeout of a test can end the run. */
const eventsPerTurn = 10_000;

/** The implementation of `runAsync`. */
export async function runWorld(world: SimWorld, limits: RunLimits): Promise<RunResult> {
  const steps = world.steps(limits);
  const unhandled: EngramError[] = [];
  const onRejection = (cause: unknown): void => void unhandled.push(unhandledError('a promise was rejected', cause));
  const onException = (cause: unknown): void => void unhandled.push(unhandledError('a callback threw', cause));
  process.on('unhandledRejection', onRejection).on('uncaughtException', onException);
  let guard = forbidRealTime();
  /** Gives the real event loop a turn, because Node reports unhandled rejections only between turns. */
  const takeTurn = async (): Promise<void> => {
    guard.lift();
    await new Promise((resolve) => setImmediate(resolve));
    if (unhandled.length > 0) throw world.failure(unhandled[0]);
  };
  try {
    // Promise callbacks that the caller started before the run complete before the first event.
    await settled();
    for (let events = 1; ; events++) {
      const step = steps.next();
      if (step.done !== true) await settled();
      if (guard.used !== undefined) throw world.failure(guard.used);
      if (step.done === true) {
        await takeTurn();
        return step.value;
      }
      if (events % eventsPerTurn > 0) continue;
      await takeTurn();
      guard = forbidRealTime();
    }
  } finally {
    guard.lift();
    process.off('unhandledRejection', onRejection).off('uncaughtException', onException);
    steps.return(undefined as never);
  }
}

/**
 * Resolves when no microtask is left. A `nextTick` callback that a microtask schedules runs after all microtasks, and
 * before timers and I/O.
 */
function settled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

function unhandledError(what: string, cause: unknown): EngramError {
  return new EngramError(
    'assertion_failed',
    `${what} and nobody handled it: ${isError(cause) ? cause.message : String(cause)}`,
    { cause },
  );
}
