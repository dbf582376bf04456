/** What the index thread is told and answers, and its side of a job. All messages survive a structured clone. */
import { bytesLeftBehind, updated, updateFor, type ImageUpdate } from '../table/image-updates.js';
import { imageOf, readImage, type TableImage } from '../table/table-image.js';
import { TextIndex, type TextChange } from '../table/text-index.js';

export interface IndexJob {
  readonly table: number;
  /** Undefined if the text index is as the thread has left it. */
  readonly update: ImageUpdate | undefined;
  /** The beginning of the backlog. */
  readonly changes: readonly TextChange[];
}

export interface IndexAnswer {
  /** How many of the changes the index has now. */
  readonly applied: number;
  readonly update: ImageUpdate;
  /** The ordinals that a sweep has freed. */
  readonly freed: readonly number[];
  /** The size of the buffers that the thread has stopped using. */
  readonly garbageBytes: number;
}

/** A thread that changes text indexes, one job at a time. */
export interface Indexer {
  send(job: IndexJob): void;
  /** Blocks until the job is answered, for so long at most. What it returns or throws is not reported as an event. */
  receive(waitMs: number): IndexAnswer | undefined;
  /** Nothing is heard of it afterwards. A promise resolves when its memory is freed. */
  end(): void | Promise<void>;
}

/** What it reports, never from within a call of it. */
export interface IndexerEvents {
  /** It can take a job. */
  ready(): void;
  answered(answer: IndexAnswer): void;
  /** It has ended by itself. */
  failed(error: unknown): void;
}

interface Copy {
  readonly index: TextIndex;
  arrays: TableImage['arrays'];
}

/** The text indexes as the index thread sees them. Each keeps the analysis of a long text from one job to the next. */
export class IndexCopies {
  readonly #copies = new Map<number, Copy>();
  readonly #freed: number[] = [];

  /** Takes at least one step. After an error, the index is lost. @param hasTime Is asked after each step. */
  perform({ table, update, changes }: IndexJob, hasTime: () => boolean): IndexAnswer {
    const copy = this.#copyOf(table);
    const { index, arrays: before } = copy;
    const known = update === undefined ? before : updated(before, update);
    if (update !== undefined) readImage(index, { numbers: update.numbers, arrays: known });
    let applied = 0;
    do {
      if (index.step(changes[applied]!)) applied++;
    } while (applied < changes.length && (hasTime() || !index.canChangeHands));
    const image = imageOf(index);
    const own = updateFor(known, image);
    copy.arrays = image.arrays;
    const hasNewArrays = own.arrays.length > 0 || update !== undefined;
    const garbageBytes = hasNewArrays ? bytesLeftBehind([...before, ...known], image.arrays) : 0;
    return { applied, update: own, freed: this.#freed.splice(0), garbageBytes };
  }

  #copyOf(table: number): Copy {
    const copy = this.#copies.get(table) ?? { index: new TextIndex((free) => this.#freed.push(free)), arrays: [] };
    this.#copies.set(table, copy);
    return copy;
  }
}
