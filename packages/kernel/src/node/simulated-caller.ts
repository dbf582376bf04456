import type { ServiceHost } from './service-host.js';

/** Code that `simulateService` runs. */
interface SimulatedCaller {
  /** That of its process. The invariant has none. */
  readonly host: ServiceHost | undefined;
  /** Fails the run, and names the code that has called `trap`. */
  refuse(what: string, trap: (...args: never[]) => unknown): Error;
}

type Lookup = () => SimulatedCaller | undefined;

/** Shared by all copies of this package in a process. */
const key = Symbol.for('engram.simulatedCaller');
const shared = globalThis as { [key]?: Lookup };

export const simulatedCaller: Lookup = () => shared[key]?.();

/** Guards state that belongs to the real process, which a simulated one would damage when it crashes or its run ends. */
export function refuseSimulated(what: string, trap: (...args: never[]) => unknown): void {
  const caller = simulatedCaller();
  if (caller) throw caller.refuse(what, trap);
}

export function setSimulatedCaller(lookup: Lookup | undefined): void {
  if (lookup) shared[key] = lookup;
  else delete shared[key];
}
