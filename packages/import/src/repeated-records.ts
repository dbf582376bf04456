/** Rows of one file can have the same hash: equal ones, and those that differ only in a column such as `Updated`. All are stored. */
import { remark, type Draft, type Remark } from './entries.js';
import { digest } from '@engram/common/digest';
import { sortKeys, withGeneration } from './ids.js';

/** Repetitions are recognised among this many records. */
const trackedMax = 250_000;

export class RepeatedRecords {
  /** By the space and hash of a record: how many different records have had them. */
  readonly #counts = new Map<string, number>();
  /** By the digest of a record: how many different records had its hash before it. */
  readonly #ranks = new Map<string, number>();
  /** By the digest of a record that has occurred again: how often. */
  readonly #copies = new Map<string, number>();
  readonly #areRows: boolean;

  /** @param areRows False for a format in which equal records are one memory, such as a graph. */
  constructor(areRows: boolean) {
    this.#areRows = areRows;
  }

  /**
   * Returns the draft with an id that no other row of the file has.
   *
   * @param space The record's own space, if that applies.
   */
  *distinct(draft: Draft, space: unknown): Generator<Remark, Draft> {
    const id = String(draft.id);
    const name = `${String(space)} ${id}`;
    const record = id.startsWith('row-')
      ? digest([name, sortKeys({ ...draft.fields, memory_space: space })], 32)
      : name;
    let rank = this.#ranks.get(record);
    if (rank === undefined) {
      rank = this.#counts.get(name) ?? 0;
      this.#track(name, record, rank);
    } else if (this.#areRows) {
      return this.#copyOf(draft, record, withGeneration(id, rank));
    } else {
      yield remark('a record that repeats an earlier one is stored once', draft.place);
    }
    if (rank === 0) return draft;
    // An earlier release has stored only the first of these rows.
    const { formers: _formers, ...own } = draft;
    return { ...own, id: withGeneration(id, rank) };
  }

  /** Its id is no generation of the hash, because those belong to the different rows that earlier releases have stored. */
  #copyOf({ formers: _formers, literalId: _literalId, ...draft }: Draft, record: string, firstId: string): Draft {
    const copies = (this.#copies.get(record) ?? 0) + 1;
    this.#copies.set(record, copies);
    return { ...draft, id: `copy-${digest([firstId, copies], 32)}` };
  }

  #track(name: string, record: string, rank: number): void {
    // A further row with a known hash always counts, or the next one would get its id.
    if (rank === 0 && this.#ranks.size >= trackedMax) return;
    this.#counts.set(name, rank + 1);
    if (this.#ranks.size < trackedMax) this.#ranks.set(record, rank);
  }
}
