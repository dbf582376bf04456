/** Both ends of keeping a thread's view of the tables current. */
import type { SpaceId } from '@engram/kernel';
import { adoptKernels, kernelsOf } from '../vectors/code-memory.js';
import type { RecallResult } from '../cue.js';
import { MemoryTable } from '../memory-table.js';
import { defaultRecallTuning } from '../options.js';
import { recall } from '../recall.js';
import type { TableImage } from '../table-image.js';
import type { StoredVectors } from '../vectors/vectors.js';
import type { ImageUpdate, JobAnswer, JobMessage, Task } from './messages.js';

type Arrays = TableImage['arrays'];

/** What a thread that has these arrays lacks of an image. */
export function updateFor(known: Arrays, { numbers, arrays }: TableImage): ImageUpdate {
  const fresh: [number, Arrays[number]][] = [];
  for (const [at, array] of arrays.entries()) if (!isSameView(known[at], array)) fresh.push([at, array]);
  const codePages = fresh.flatMap(([at, array]) => {
    const kernels = kernelsOf(array);
    return kernels ? [[at, kernels.handle] as const] : [];
  });
  return { numbers, arrayCount: arrays.length, arrays: fresh, codePages };
}

function isSameView(a: Arrays[number] | undefined, b: Arrays[number]): boolean {
  return (
    a === b ||
    (a?.buffer === b.buffer &&
      a.byteOffset === b.byteOffset &&
      a.length === b.length &&
      a.constructor === b.constructor)
  );
}

/** The size of the buffers under `known` that `kept` does not use. */
export function bytesLeftBehind(known: Arrays, kept: Arrays): number {
  const buffers = new Set(known.map(({ buffer }) => buffer));
  for (const { buffer } of kept) buffers.delete(buffer);
  let bytes = 0;
  for (const { byteLength } of buffers) bytes += byteLength;
  return bytes;
}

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
    const arrays = this.#copies.get(table)?.image.arrays.slice(0, update.arrayCount) ?? [];
    for (const [at, array] of update.arrays) arrays[at] = array;
    for (const [at, handle] of update.codePages) adoptKernels(arrays[at]!, handle);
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
