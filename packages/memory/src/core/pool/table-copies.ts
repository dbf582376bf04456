import type { SpaceId } from '@engram/kernel';
import type { RecallResult } from '../cue.js';
import { updated } from '../table/image-updates.js';
import { MemoryTable } from '../table/memory-table.js';
import { defaultRecallTuning } from '../options.js';
import { recall } from '../recall.js';
import type { TableImage } from '../table/table-image.js';
import type { StoredVectors } from '../vectors/vectors.js';
import type { JobAnswer, JobMessage, Task } from './messages.js';

export function perform(table: MemoryTable, { cue, options }: Task): RecallResult {
  return recall(table, defaultRecallTuning, cue, options);
}

interface Copy {
  readonly image: TableImage;
  table?: MemoryTable;
}

/** The tables as one thread sees them. */
export class TableCopies {
  readonly #copies = new Map<number, Copy>();
  readonly #vectorsOf: ((space: SpaceId) => StoredVectors) | undefined;

  /** @param vectorsOf Called for each cue with a vector. What it reads is checked against the codes. */
  constructor(vectorsOf?: (space: SpaceId) => StoredVectors) {
    this.#vectorsOf = vectorsOf;
  }

  /** Must be called for each job, also for one that is skipped. It does not read the arrays, which may be changing. */
  receive({ table, update }: JobMessage): void {
    if (update === undefined) return;
    const arrays = updated(this.#copies.get(table)?.image.arrays ?? [], update);
    this.#copies.set(table, { image: { numbers: update.numbers, arrays } });
  }

  /** An error is not sent: the main thread repeats the job, and so throws what it would have thrown without threads. */
  answer({ table, task }: JobMessage): JobAnswer {
    try {
      const copy = this.#copies.get(table)!;
      const { vectors } = (copy.table ??= MemoryTable.fromImage(copy.image));
      vectors.doubtsStored = true;
      vectors.stored = task.cue.embedding && this.#vectorsOf?.(task.space);
      return perform(copy.table, task);
    } catch {
      return undefined;
    }
  }
}
