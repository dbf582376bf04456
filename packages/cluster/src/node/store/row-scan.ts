import type { Binary } from '../../core/store/rows.js';
import { requestOf, type StoreCaller } from './store-caller.js';
import { decodePage, type KeyedRow } from './store-codec.js';

/** How many partitions a scan reads at once. */
const scanWidth = 8;

export interface Page {
  readonly rows: readonly KeyedRow[];
  /** The time of the rows' partition. */
  readonly now: number;
}

/** Reads the rows with a prefix from all partitions. */
export class RowScan {
  readonly #caller: StoreCaller;
  readonly #prefix: Binary;
  readonly #timeoutMs: number | undefined;
  readonly #cursors: { readonly partition: number; readonly last: Binary }[];

  constructor(
    ports: { readonly caller: StoreCaller; readonly partitions: number },
    prefix: Binary,
    timeoutMs: number | undefined,
  ) {
    this.#caller = ports.caller;
    this.#prefix = prefix;
    this.#timeoutMs = timeoutMs;
    this.#cursors = Array.from({ length: ports.partitions }, (_, partition) => ({ partition, last: '' }));
  }

  get isDone(): boolean {
    return this.#cursors.length === 0;
  }

  /** Reads a page of a few partitions. Those that have begun come first, because their primaries keep a list of keys. */
  next(): Promise<readonly Page[]> {
    const pages = this.#cursors.splice(0, scanWidth).map(async ({ partition, last }) => {
      const request = requestOf('scan', this.#prefix, last);
      const { outcome, value, now } = await this.#caller.call(partition, request, this.#timeoutMs);
      const rows = decodePage(value);
      if (outcome === 'full') this.#cursors.unshift({ partition, last: rows.at(-1)!.key });
      return { rows, now };
    });
    return Promise.all(pages);
  }
}
