import { damaged } from '../records/memory-fields.js';
import { idempotencyRecord, isIntact, open, seal, type IdempotencyRecord } from '../records/record-codec.js';
import { blockRowOf, headBytesMax, isBlockRow, KeyBlock, KeyBlockWriter, slotsInHead } from './key-block.js';
import type { Slot } from './key-slots.js';

/** The committed rows of the table of idempotency keys. A row has a block, or the one record whose order is its number. */
export interface KeyRows {
  get(row: number): Uint8Array | undefined;
  /** In ascending order. Only for the start. Rows may be cut off after `bytesMax`. */
  all(bytesMax: number): Iterable<readonly [row: number, bytes: Uint8Array]>;
}

/** By the row of their block, and by order. Undefined marks a removed record. */
type Changes = Map<number, Map<number, IdempotencyRecord | undefined>>;

/** Has the seed of the hashes in the blocks. */
const seedRow = 0.25;

/** The idempotency records by their order. Only those that are not committed yet are in RAM. */
export class StoredKeys {
  /** Of the hashes. With a random one, no client can choose many keys with one hash. No result depends on it. */
  readonly seed: number;
  #isSeedStored: boolean;
  readonly #rows: KeyRows;
  readonly #mayWriteBlocks: () => boolean;
  #changes: Changes = new Map();
  #committing: Changes = new Map();
  /** The one that was read last. Retries of a batch and snapshots ask for neighbours. */
  #block: KeyBlock | undefined;

  constructor(rows: KeyRows, mayWriteBlocks: () => boolean, newSeed: number) {
    const stored = rows.get(seedRow);
    this.#isSeedStored = stored !== undefined && isIntact(stored);
    this.seed = this.#isSeedStored ? Number(open(stored!, 2, 'the seed of the idempotency keys')[1]) : newSeed;
    this.#rows = rows;
    this.#mayWriteBlocks = mayWriteBlocks;
  }

  /**
   * The slots of each block, and the records that have rows of their own.
   *
   * @param leavesOutDamaged Whether a damaged row is left out. Otherwise it throws.
   */
  *all(leavesOutDamaged: boolean): Iterable<readonly [row: number, content: Slot[] | IdempotencyRecord]> {
    for (const [row, head] of this.#rows.all(headBytesMax)) {
      if (row === seedRow) continue;
      const content = isBlockRow(row)
        ? (slotsInHead(row, head, this.seed) ?? this.#blockIn(row)?.slots(this.seed))
        : intactRecord(head.length === headBytesMax ? this.#rows.get(row) : head);
      if (content !== undefined) yield [row, content];
      else if (!leavesOutDamaged) throw damaged('an idempotency record', 'does not match its checksum');
    }
  }

  /** Undefined also if the disk has damaged it. */
  get(order: number): IdempotencyRecord | undefined {
    const row = blockRowOf(order);
    for (const changes of [this.#changes.get(row), this.#committing.get(row)])
      if (changes?.has(order) === true) return changes.get(order);
    return this.#blockIn(row)?.record(order) ?? intactRecord(this.#rows.get(order));
  }

  /** A record may be replaced only by one with further results. Undefined removes it. */
  set(order: number, record: IdempotencyRecord | undefined): void {
    const row = blockRowOf(order);
    let changes = this.#changes.get(row);
    if (changes === undefined) this.#changes.set(row, (changes = new Map()));
    changes.set(order, record);
  }

  /** Adds the rows that have changed to a commit that begins. The commit before it must be durable. */
  committing(rows: Map<number, Uint8Array | undefined>): void {
    [this.#committing, this.#changes, this.#block] = [this.#changes, new Map(), undefined];
    const writesBlocks = this.#committing.size > 0 && this.#mayWriteBlocks();
    if (writesBlocks && !this.#isSeedStored) rows.set(seedRow, seal([1, this.seed]));
    this.#isSeedStored ||= writesBlocks;
    for (const [row, changes] of this.#committing) {
      const before = this.#rows.get(row);
      const [block, writer, taken] = [before && KeyBlock.of(row, before), new KeyBlockWriter(), new Set<number>()];
      for (const entry of block?.entries() ?? []) {
        const order = block!.orderOf(entry);
        if (changes.has(order)) taken.add(order);
        else writer.copy(block!.bytesOf(entry));
      }
      changes.forEach((record, order) => {
        const isInBlock = record === undefined ? taken.has(order) : writesBlocks && writer.add(order, record);
        if (!isInBlock) rows.set(order, record && idempotencyRecord.encode(record));
      });
      const bytes = writer.finish(this.seed);
      if (bytes !== undefined || before !== undefined) rows.set(row, bytes);
    }
  }

  /** The rows of the last `committing` are durable. */
  committed(): void {
    this.#committing.clear();
    this.#block = undefined;
  }

  #blockIn(row: number): KeyBlock | undefined {
    if (this.#block?.row === row) return this.#block;
    const bytes = this.#rows.get(row);
    return (this.#block = bytes && KeyBlock.of(row, bytes));
  }
}

function intactRecord(bytes: Uint8Array | undefined): IdempotencyRecord | undefined {
  return bytes !== undefined && isIntact(bytes) ? idempotencyRecord.decode(bytes) : undefined;
}
