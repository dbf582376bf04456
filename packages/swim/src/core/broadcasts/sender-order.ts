import type { NodeId } from '@engram/kernel';
import type { BroadcastLog } from './broadcast-log.js';
import { compareVersions } from './update.js';

interface Delivered {
  readonly log: BroadcastLog;
  sentMs: number;
}

/**
 * Keeps the order of a name across its processes, each of which has its own log. Once the application has got a broadcast
 * of one process, it gets none of an earlier one.
 */
export class SenderOrder {
  readonly #keptMs: number;
  readonly #latest = new Map<NodeId, Delivered>();

  constructor(keptMs: number) {
    this.#keptMs = keptMs;
  }

  /** Whether the application may get the next entry of this log. If so, the entry counts as delivered. */
  admit(log: BroadcastLog, sentMs: number): boolean {
    const latest = this.#latest.get(log.origin);
    if (latest?.log === log) {
      latest.sentMs = sentMs;
      return true;
    }
    if (latest && this.#precedes(log, sentMs, latest)) return false;
    this.#latest.set(log.origin, { log, sentMs });
    return true;
  }

  /** An entry that precedes these deliveries is older still, so no member keeps it. */
  forgetOlderThan(sinceMs: number): void {
    for (const [name, { sentMs }] of this.#latest) if (sentMs < sinceMs) this.#latest.delete(name);
  }

  /**
   * Versions decide, because the time of an entry is overestimated by as long as its update was delayed. A version
   * falls only if the clock was set back and the cluster has forgotten the name, so it counts for `keptMs` only.
   */
  #precedes({ version }: BroadcastLog, sentMs: number, latest: Delivered): boolean {
    const order = version && latest.log.version ? compareVersions(version, latest.log.version) : 0;
    if (order === 0) return sentMs < latest.sentMs;
    return order < 0 && sentMs < latest.sentMs + this.#keptMs;
  }
}
