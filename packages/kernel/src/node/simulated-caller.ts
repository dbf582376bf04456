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

export function setSimulatedCaller(lookup: Lookup | undefined): void {
  if (lookup) shared[key] = lookup;
  else delete shared[key];
}
