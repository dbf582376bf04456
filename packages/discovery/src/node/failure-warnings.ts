import { emitWarning } from '@engram/kernel/internal/node';
import type { SourceFailure } from '../core/endpoint-set.js';
import type { DiscoveryEvent } from '../discovery.js';

/** While peers are known, fewer failures in a row than this do no harm. */
const lastingFailures = 3;

/** Tells a program without `onEvent` that a source fails, once until the source works again. */
export class FailureWarnings {
  readonly #failingLookUps = new Set<string>();
  readonly #failingRegistrations = new Set<string>();

  note(event: DiscoveryEvent, knowsPeers: boolean): void {
    switch (event.kind) {
      case 'source-failed': {
        if (knowsPeers && event.consecutiveFailures < lastingFailures) return;
        const effect = knowsPeers ? 'the known peers may be out of date' : 'no peer is known';
        return warnIfNew(this.#failingLookUps, event, effect, 'ENGRAM_SOURCE_FAILED');
      }
      case 'source-recovered':
        this.#failingLookUps.delete(event.source);
        return;
      case 'registration-failed':
        return warnIfNew(
          this.#failingRegistrations,
          event,
          'others cannot find this node there',
          'ENGRAM_NOT_REGISTERED',
        );
      case 'registered':
        this.#failingRegistrations.delete(event.source);
        return;
      default:
        return;
    }
  }
}

function warnIfNew(failing: Set<string>, { source, reason, hint }: SourceFailure, effect: string, code: string): void {
  if (failing.has(source)) return;
  failing.add(source);
  emitWarning(`The discovery source ${source} fails, so ${effect}: ${reason}`, { code, detail: hint });
}
