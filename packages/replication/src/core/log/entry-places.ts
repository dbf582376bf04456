import { plus, type Lsn } from '../lsn.js';

/** An entry of a partition, and its position in the write-ahead log. */
export interface EntryPlace {
  readonly seq: number;
  readonly lsn: Lsn;
}

/**
 * Where each entry is in a write-ahead log that holds one partition. Diverged entries stay in the files, so the latest entry with
 * a `seq` is the valid one. Only a divergence or a snapshot begins a new run of consecutive entries, so there are few.
 */
export class EntryPlaces {
  #runs: EntryPlace[] = [];

  add(seq: number, lsn: Lsn): void {
    const last = this.#runs.at(-1);
    if (last !== undefined && seq - last.seq === lsn - last.lsn) return;
    this.#runs = [...this.#runs.filter((run) => run.seq < seq), { seq, lsn }];
  }

  lsnOf(seq: number): Lsn | undefined {
    const run = this.#runs.findLast((one) => one.seq <= seq);
    return run && plus(run.lsn, seq - run.seq);
  }
}
