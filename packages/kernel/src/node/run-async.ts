import type { RunLimits, RunResult, SimWorld } from '../sim/index.js';
import type { runWorld } from './run-world.js';

/** Loaded on first use, because every program imports this entry point, and only simulations run a world. */
let run: typeof runWorld | undefined;

/**
 * `world.run` for nodes whose code uses promises. All code that awaits an event runs before the next event:
 *
 *     event ─▶ microtasks, until none is left ─▶ event ─▶ microtasks ─▶ …
 *
 * The order is the same in every process, so a seed always gives the same run. During the run, the timers, clocks and
 * random numbers of the machine throw an error that names the caller, and the run fails. An unhandled error fails the
 * run too. Only one world can run at a time.
 */
export async function runAsync(world: SimWorld, limits: RunLimits): Promise<RunResult> {
  run ??= (await import('./run-world.js')).runWorld;
  return run(world, limits);
}
