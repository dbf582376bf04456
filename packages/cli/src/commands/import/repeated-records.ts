/** The hash of a row leaves out some of its columns, such as `Updated`. Rows of one file that differ only in those are all stored. */
import { remark, type Draft, type Remark } from './entries.js';
import { digest, sortKeys, withGeneration } from './ids.js';

/** Repetitions are recognised among this many records. */
const trackedMax = 250_000;

export class RepeatedRecords {
  /** By the space and hash of a record: how many different records have had them. */
  readonly #counts = new Map<string, number>();
  /** By the digest of a record: how many different records had its hash before it. */
  readonly #ranks = new Map<string, number>();

  /**
   * Returns the draft with an id that no different record of the file has.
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
    } else {
      yield remark('a record that repeats an earlier one is stored once; an id of its own keeps it apart', draft.place);
    }
    if (rank === 0) return draft;
    // An earlier release has stored only the first of these rows.
    const { formers: _formers, ...own } = draft;
    return { ...own, id: withGeneration(id, rank) };
  }

  #track(name: string, record: string, rank: number): void {
    // A further row with a known hash always counts, or the next one would get its id.
    if (rank === 0 && this.#ranks.size >= trackedMax) return;
    this.#counts.set(name, rank + 1);
    if (this.#ranks.size < trackedMax) this.#ranks.set(record, rank);
  }
}
