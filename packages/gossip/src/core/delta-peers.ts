import { msBetween, type Instant } from '@engram/kernel';
import { nameOf, type RecordId } from './map-trees.js';

interface Peer {
  readonly takesDeltas: boolean;
  /** It was equal, and is not known to have missed a push since. */
  readonly isInStep: boolean;
  /** Since when comparisons find each busy record different. */
  readonly doubts: Map<string, Instant>;
}

/** A record is busy for this long after a delta. */
const busyMs = 3_000;
const doubtMsMax = 60_000;

/**
 * Which peers take deltas. A comparison with one of them finds a busy record different whenever a delta is on its way, and
 * would send it whole each time. So it is withheld, unless the peer may have missed something, or has differed for a minute.
 */
export class DeltaPeers {
  readonly #peers = new Map<string, Peer>();
  /** The time of the last delta of each busy record, the oldest first. */
  readonly #busy = new Map<string, Instant>();

  /** Undefined until the peer has shown it. */
  takesDeltas(name: string): boolean | undefined {
    return this.#peers.get(name)?.takesDeltas;
  }

  learn(name: string, takesDeltas: boolean): void {
    if (this.takesDeltas(name) !== takesDeltas)
      this.#peers.set(name, { takesDeltas, isInStep: false, doubts: new Map() });
  }

  setInStep(name: string, isInStep: boolean): void {
    if (this.takesDeltas(name)) this.#peers.set(name, { takesDeltas: true, isInStep, doubts: new Map() });
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#peers.keys()) if (!names.has(name)) this.#peers.delete(name);
  }

  sawDelta(record: RecordId, now: Instant): void {
    this.#endBusy(now);
    this.#busy.delete(nameOf(record));
    this.#busy.set(nameOf(record), now);
  }

  withholds(name: string, record: RecordId, now: Instant): boolean {
    this.#endBusy(now);
    const peer = this.#peers.get(name);
    if (!peer?.takesDeltas || !this.#busy.has(nameOf(record))) return false;
    const since = peer.doubts.get(nameOf(record));
    if (since !== undefined && msBetween(since, now) < doubtMsMax) return true;
    peer.doubts.set(nameOf(record), now);
    return since === undefined && peer.isInStep;
  }

  #endBusy(now: Instant): void {
    for (const [record, at] of this.#busy) {
      if (msBetween(at, now) < busyMs) return;
      this.#busy.delete(record);
      for (const { doubts } of this.#peers.values()) doubts.delete(record);
    }
  }
}
