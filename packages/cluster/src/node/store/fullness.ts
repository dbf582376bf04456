import type { Log } from '@engram/kernel';
import type { Rows } from '../../core/store/rows.js';

/** Parts of a partition's share. A name that is alone stops at 8/9. */
const [warnsAbove, clearsBelow] = [0.7, 0.6];

/** Warns when the first partition on this node is nearly full, and again only after all have had room. */
export class Fullness {
  readonly #log: Pick<Log, 'warn'>;
  readonly #storeBytesMax: number;
  readonly #shareBytes: number;
  readonly #nearRefusing = new Set<number>();
  readonly #nearEvicting = new Set<number>();

  constructor({ log, bytesMax, partitions }: { log: Pick<Log, 'warn'>; bytesMax: number; partitions: number }) {
    this.#log = log;
    this.#storeBytesMax = bytesMax;
    this.#shareBytes = bytesMax / partitions;
  }

  /** @param rows Undefined if the partition is not on this node. */
  check(partition: number, rows: Rows | undefined): void {
    const [bytes, evictable] = [rows?.bytes ?? 0, rows?.usage.evictableBytes ?? 0];
    if (this.#isFirst(this.#nearRefusing, partition, bytes - evictable)) {
      const [name] = [...rows!.usage.lasting].reduce((most, each) => (each[1] > most[1] ? each : most));
      this.#warn(
        partition,
        bytes,
        name,
        'refuse new keys of its largest name; delete keys, shorten their ttl, or raise',
      );
    }
    if (this.#isFirst(this.#nearEvicting, partition, evictable > 0 ? bytes : 0))
      this.#warn(
        partition,
        bytes,
        rows!.usage.largestCache,
        'evict the oldest entries of a cache; to keep more, raise',
      );
  }

  #isFirst(near: Set<number>, partition: number, bytes: number): boolean {
    const before = near.size;
    if (bytes > warnsAbove * this.#shareBytes) near.add(partition);
    else if (bytes < clearsBelow * this.#shareBytes) near.delete(partition);
    return before === 0 && near.size > 0;
  }

  #warn(partition: number, bytes: number, name: string, consequence: string): void {
    const [store, percent] = [Buffer.from(name, 'latin1').toString(), Math.round((100 * bytes) / this.#shareBytes)];
    this.#log.warn(
      { store, partition, percent, storeBytesMax: this.#storeBytesMax },
      `the store is nearly full, and will ${consequence} storeBytesMax`,
    );
  }
}
