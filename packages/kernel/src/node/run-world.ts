import type { EventEmitter } from 'node:events';
import { runInThisContext } from 'node:vm';
import { EngramError } from '../index.js';
import { isError } from '../realms.js';
import type { RunLimits, RunResult, SimWorld } from '../sim/index.js';
import { RealTimeGuard } from './real-time-guard.js';

export { placeOf, stackBelow, type Stack } from './real-time-guard.js';
export type { RealTimeGuard };

export interface Supervision {
  /** After this many events the real event loop gets a turn, so that the timeout of a test can end the run. */
  readonly eventsPerTurn?: number;
  /** It also gets one after this much virtual time. */
  readonly msPerTurn?: number;
  /** Without this, every clock, timer and random number of the machine is forbidden. */
  readonly setUpGuard?: (guard: RealTimeGuard) => void;
}

/** The implementation of `runAsync`. */
export async function runWorld(
  world: SimWorld,
  limits: RunLimits,
  { eventsPerTurn = 10_000, msPerTurn = Infinity, setUpGuard }: Supervision = {},
): Promise<RunResult> {
  const steps = world.steps(limits);
  const unhandled: EngramError[] = [];
  const guard = new RealTimeGuard(setUpGuard);
  guard.onLift(
    takeOver('unhandledRejection', (cause) => unhandled.push(unhandledError('a promise was rejected', cause))),
  );
  guard.onLift(
    takeOver('uncaughtException', (cause) => {
      // Node sets a timer of its own after this event, which must not be blamed for the failure.
      guard.isSuspended = true;
      unhandled.push(unhandledError('a callback threw', cause));
    }),
  );
  /** Gives the real event loop a turn, because Node reports unhandled rejections only between turns. */
  const takeTurn = async (): Promise<void> => {
    guard.phase = 'turn';
    await new Promise((resolve) => setImmediate(resolve));
    if (unhandled.length > 0) throw world.failure(unhandled[0]);
  };
  try {
    // Promise callbacks that the caller started before the run complete before the first event.
    await settled();
    for (let events = 1, turnAtMs = world.nowMs; ; events++) {
      guard.phase = 'event';
      const step = steps.next();
      guard.phase = 'promises';
      if (step.done !== true) await settled();
      if (guard.used !== undefined) throw world.failure(guard.used);
      if (unhandled.length > 0) throw world.failure(unhandled[0]);
      if (step.done === true) {
        await takeTurn();
        return step.value;
      }
      if (events % eventsPerTurn > 0 && world.nowMs < turnAtMs + msPerTurn) continue;
      turnAtMs = world.nowMs;
      await takeTurn();
    }
  } catch (error) {
    if (guard.phase === 'event') guard.phase = 'promises';
    // What the failure has rejected must not reach the test runner as a second error.
    await settled();
    await takeTurn().catch(() => undefined);
    throw error;
  } finally {
    guard.lift();
    steps.return(undefined as never);
  }
}

/** Jest gives a test a copy of `process`, which gets no events. */
const realProcess = runInThisContext('process') as EventEmitter;

/** Makes this the only listener until the result is called. A test runner's own would end the test without its seed. */
function takeOver(event: string, listener: (cause: unknown) => void): () => void {
  const others = realProcess.rawListeners(event) as (() => void)[];
  realProcess.removeAllListeners(event).on(event, listener);
  return () => {
    realProcess.off(event, listener);
    for (const other of others) realProcess.on(event, other);
  };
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
