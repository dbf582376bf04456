import type { NodeId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { BroadcastLog } from './broadcast-log.js';
import { SenderOrder } from './sender-order.js';
import { compareVersions, type Broadcast, type Segment } from './update.js';

/** What the application gets: a broadcast, or without one the news that it has missed some of this sender. */
export interface Delivery {
  readonly from: NodeId;
  readonly broadcast: Broadcast | undefined;
}

export interface StoreLimits {
  /** The memory of the entries of all logs. */
  readonly bytesMax: number;
  /** How many logs are offered to a new neighbour. */
  readonly sendersMax: number;
  /** How long members keep an entry. */
  readonly keptMs: number;
}

/** Ages count a thousandth less, so that the drift of clocks cannot make a broadcast look older than a join. */
const ageFactor = 0.999;

/**
 * The logs of all senders, this node included. An emptied log is kept, also after its sender has ended, because it
 * shows a member that comes back that it has missed something.
 */
export class BroadcastStore {
  readonly own: BroadcastLog;
  readonly #limits: StoreLimits;
  /** The logs of other processes. The one that grew last is last. */
  readonly #others = new Map<string, BroadcastLog>();
  readonly #filled = new Set<BroadcastLog>();
  readonly #order: SenderOrder;
  #bytes = 0;
  #partialUntilMs = -Infinity;

  constructor(own: BroadcastLog, limits: StoreLimits) {
    this.own = own;
    this.#limits = limits;
    this.#order = new SenderOrder(limits.keptMs);
  }

  /** True until this node learns of a broadcast. */
  get isUnused(): boolean {
    return this.own.end === 0 && this.#others.size === 0;
  }

  /** The logs that have entries. */
  get filled(): ReadonlySet<BroadcastLog> {
    return this.#filled;
  }

  /** Whether this node has skipped entries that other members still keep. */
  isPartial(nowMs: number): boolean {
    return nowMs < this.#partialUntilMs;
  }

  /** The logs that make this node partial. They may have no entries. */
  skipped(nowMs: number): BroadcastLog[] {
    return [...this.#others.values()].filter((log) => nowMs < log.skippedUntilMs);
  }

  /** The logs whose last broadcast was sent since this time. */
  activeSince(sinceMs: number): BroadcastLog[] {
    const logs = [...this.#others.values()].slice(-this.#limits.sendersMax);
    return [...logs, this.own].filter((log) => log.sentMs(log.end - 1) >= sinceMs);
  }

  find({ origin, session }: Segment): BroadcastLog | undefined {
    if (origin === this.own.origin && session === this.own.session) return this.own;
    return this.#others.get(keyOf(origin, session));
  }

  appendOwn(broadcast: Broadcast, nowMs: number): void {
    this.#change(this.own, () => this.own.append(broadcast, nowMs));
    this.#makeRoom();
  }

  /**
   * Appends what is new in a segment, unless that would leave a gap which its sender can fill. Returns what concerns an
   * application that joined at `joinedMs`. Older broadcasts are only kept, for the members that were there before.
   */
  accept(segment: Segment, receivedMs: number, joinedMs: number): Delivery[] {
    const { origin: from, session, version, first, droppedAgeMs, isSkipped, entries } = segment;
    const log = this.find(segment) ?? new BroadcastLog(from, session);
    const hasGap = first > log.end;
    if (log === this.own || first + entries.length <= log.end || (hasGap && droppedAgeMs === undefined)) return [];
    if (version && compareVersions(version, log.version ?? version) >= 0) log.version = version;
    const deliveries: Delivery[] = [];
    this.#change(log, () => {
      if (hasGap && isSkipped) this.#skip(log, first, Math.min(receivedMs - ageFactor * droppedAgeMs!, joinedMs));
      else if (hasGap) {
        log.dropBefore(first, receivedMs - ageFactor * droppedAgeMs!);
        if (log.sentMs(first - 1) >= joinedMs) deliveries.push({ from, broadcast: undefined });
      }
      for (const entry of entries.slice(log.end - first)) {
        const broadcast = log.append(entry, receivedMs - ageFactor * entry.ageMs);
        if (broadcast.sentMs < joinedMs) continue;
        if (this.#order.admit(log, broadcast.sentMs))
          deliveries.push({ from, broadcast: entry.isOmitted ? undefined : broadcast });
        else if (deliveries.length === 0) deliveries.push({ from, broadcast: undefined });
      }
    });
    this.#remember(log);
    this.#makeRoom();
    // An earlier process of this member has sent these.
    return from === this.own.origin ? [] : deliveries;
  }

  /** Prepends the entries of a segment that directly precede the log. They are kept for others, and never delivered. */
  backfill(log: BroadcastLog, { first, droppedAgeMs, entries }: Segment, receivedMs: number): void {
    const count = log.first - first;
    if (log === this.own || count <= 0 || count > entries.length) return;
    this.#change(log, () => {
      for (let index = count - 1; index >= 0; index--) {
        const earlierAgeMs = entries[index - 1]?.ageMs ?? droppedAgeMs ?? Infinity;
        log.prepend(entries[index]!, receivedMs - ageFactor * earlierAgeMs);
      }
    });
    log.skippedUntilMs = Math.min(log.skippedUntilMs, log.sentMs(first - 1) + this.#limits.keptMs);
    log.isBackfilled = true;
    this.#makeRoom();
  }

  dropOlderThan(sinceMs: number): void {
    for (const log of this.#filled) this.#change(log, () => log.dropBefore(log.firstSince(sinceMs)));
    this.#order.forgetOlderThan(sinceMs);
  }

  #skip(log: BroadcastLog, first: number, sentMs: number): void {
    log.dropBefore(first, sentMs);
    log.skippedUntilMs = sentMs + this.#limits.keptMs;
    this.#partialUntilMs = Math.max(this.#partialUntilMs, log.skippedUntilMs);
  }

  /** Twice as many logs are kept as are offered, so that a forgotten one does not come back as a gap. */
  #remember(log: BroadcastLog): void {
    const key = keyOf(log.origin, log.session);
    this.#others.delete(key);
    this.#others.set(key, log);
    if (this.#others.size > 2 * this.#limits.sendersMax) this.#others.delete(this.#others.keys().next().value!);
  }

  /** The largest log gives way, so that a flood of one sender costs no other its broadcasts. */
  #makeRoom(): void {
    while (this.#bytes > this.#limits.bytesMax) {
      const log = [...this.#filled].reduce((largest, other) => (other.bytes > largest.bytes ? other : largest));
      this.#change(log, () => log.dropBefore(log.first + Math.ceil((log.end - log.first) / 16)));
    }
  }

  #change(log: BroadcastLog, change: () => void): void {
    this.#bytes -= log.bytes;
    change();
    this.#bytes += log.bytes;
    if (log.first < log.end) this.#filled.add(log);
    else this.#filled.delete(log);
    assert(this.#filled.size > 0 || this.#bytes === 0, 'only entries count as memory', { bytes: this.#bytes });
  }
}

function keyOf(origin: NodeId, session: number): string {
  return `${origin}/${session}`;
}
