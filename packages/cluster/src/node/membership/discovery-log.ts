import type { DiscoveryEvent } from '@engram/discovery';
import type { Log } from '@engram/kernel';

interface Told {
  readonly reason: string;
  readonly times: number;
}

/**
 * Writes events of discovery to the log. Every added or removed peer is logged. A source that is down for hours
 * fails again and again, so the same failure is logged only the 1st, 2nd, 4th, 8th … time.
 */
export class DiscoveryLog {
  readonly #log: Log;
  /** Last failure by event kind and source. Each source has only a few. */
  readonly #told = new Map<string, Told>();

  constructor(log: Log) {
    this.#log = log;
  }

  note(event: DiscoveryEvent): void {
    const log = this.#log;
    switch (event.kind) {
      case 'endpoints-changed':
        for (const { endpoint, sources } of event.added) log.info({ endpoint, sources }, 'discovery found a peer');
        if (event.removed.length > 0)
          log.info(
            { endpoints: event.removed },
            'discovery no longer returns these endpoints; members among them stay members',
          );
        return;
      case 'source-failed':
        if (this.#isWorthTelling(event))
          log.warn(
            { source: event.source, reason: event.reason, hint: event.hint, failures: event.consecutiveFailures },
            'a discovery source failed; keeping its last result and retrying',
          );
        return;
      case 'source-recovered':
        this.#told.delete(`source-failed ${event.source}`);
        this.#told.delete(`watch-ended ${event.source}`);
        return log.info({ source: event.source, failures: event.afterFailures }, 'a discovery source has recovered');
      case 'watch-ended':
        if (this.#isWorthTelling(event))
          log.info(
            { source: event.source, reason: event.reason },
            'the watch on a discovery source ended; the source is polled until it can be watched again',
          );
        return;
      case 'registered':
        this.#told.delete(`registration-failed ${event.source}`);
        return log.info({ source: event.source }, 'registered this node with a discovery source');
      case 'registration-failed':
        if (this.#isWorthTelling(event))
          log.warn(
            { source: event.source, reason: event.reason, hint: event.hint },
            'this node could not be registered with a discovery source; retrying',
          );
        return;
    }
  }

  #isWorthTelling({
    kind,
    source,
    reason = '',
  }: {
    readonly kind: string;
    readonly source: string;
    readonly reason?: string;
  }): boolean {
    const about = `${kind} ${source}`;
    const before = this.#told.get(about);
    const times = before?.reason === reason ? before.times + 1 : 1;
    this.#told.set(about, { reason, times });
    return Number.isInteger(Math.log2(times));
  }
}
