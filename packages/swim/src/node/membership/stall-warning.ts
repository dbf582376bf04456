import { emitWarning } from '@engram/kernel/internal/node';
import type { ResolvedSwimOptions } from '../../core/index.js';

/** Tells the operator of a node that was suspected during its own stall what happened, and what to change. */
export function stallWarning(
  name: string,
  stalledMs: number,
  { periodMs, suspicionMult }: ResolvedSwimOptions,
): string {
  // The stall may have begun a period before it was noticed, and the refutation needs another to spread.
  const needed = Math.ceil(stalledMs / periodMs) + 2;
  return (
    `${name} was suspected of having failed while its event loop was blocked for at least ${stalledMs} ms. ` +
    `A member that is silent for ${suspicionMult * periodMs} ms can be declared dead. ` +
    'Run the blocking work or createSwim in a Worker, ' +
    `or set protocol.suspicionMult to ${Math.max(needed, suspicionMult + 1)} or more on all members.`
  );
}

/** Warns of the first stall, and then of each that is twice as long, so that a recurring one does not fill the log. */
export class StallWarnings {
  #warnedMs = 0;

  warn({ ms, message }: { readonly ms: number; readonly message: string }): void {
    if (ms < 2 * this.#warnedMs) return;
    this.#warnedMs = ms;
    emitWarning(message, { code: 'ENGRAM_EVENT_LOOP_BLOCKED' });
  }
}
