import type { Position } from './epoch-history.js';
import type { SnapshotResume } from './wire.js';

const stampsMax = 256;

/** Folds a timestamp into 32 bits. */
export function fingerprintOf(hlc: bigint): number {
  return Number(BigInt.asUintN(32, hlc ^ (hlc >> 32n)));
}

/**
 * The timestamps of a replica's latest entries. A primary that has gone back in time can give one position to two entries, and
 * their timestamps tell them apart.
 */
export class EntryStamps {
  #ring: BigUint64Array | undefined;
  #first = 1;
  #last = 0;

  /** Replaces the entries from `seq` on. */
  add(seq: number, hlc: bigint): void {
    const continues = this.#first <= seq && seq <= this.#last + 1;
    this.#first = continues ? Math.max(this.#first, seq - stampsMax + 1) : seq;
    this.#last = seq;
    (this.#ring ??= new BigUint64Array(stampsMax))[seq % stampsMax] = hlc;
  }

  clear(): void {
    [this.#first, this.#last] = [1, 0];
  }

  at(seq: number): bigint | undefined {
    return this.#first <= seq && seq <= this.#last ? this.#ring![seq % stampsMax] : undefined;
  }

  /** The fingerprint of an entry, in the form of `PositionItem.resume`. */
  describe(at: Position): SnapshotResume | undefined {
    const hlc = this.at(at.seq);
    return hlc === undefined ? undefined : { at, cursor: '', chunks: 0, checksum: fingerprintOf(hlc) };
  }
}
