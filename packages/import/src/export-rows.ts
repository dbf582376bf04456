/** Release 0.7.0 read an export of chats like a table. Its rows may be corrected or in use, so an import only points them out. */
import { EngramError } from '@engram/kernel';
import { remark, type Exchange } from './entries.js';
import { withRetries } from './retry.js';
import type { NotesImport } from './store-notes.js';

type Product = NonNullable<Exchange['exportedBy']>;

/** A filter that selects the rows, and a further key of their metadata. */
const rowsOf = {
  ChatGPT: { match: 'create_time>0', key: 'current_node' },
  Claude: { match: 'sender in human,assistant', key: 'uuid' },
} as const;

const sampleSize = 16;

export class ExportRows {
  readonly #import: NotesImport;
  readonly #asked = new Set<Product>();

  constructor(given: NotesImport) {
    this.#import = given;
  }

  /** Asks the node once for each product. */
  async note(product: Product): Promise<void> {
    const { cli, node, options, report } = this.#import;
    if (node === undefined || this.#asked.has(product)) return;
    this.#asked.add(product);
    const { match, key } = rowsOf[product];
    const request = { space: options.space, match: [match], limit: sampleSize };
    const page = await withRetries(cli, () => node.list(request)).catch((error: unknown) => {
      // The space may not exist yet. Any other refusal meets the import itself next.
      if (error instanceof EngramError && !error.retryable) return undefined;
      throw error;
    });
    const row = page?.memories.find(({ metadata = {} }) => key in metadata);
    if (row === undefined) return;
    const advice = `check them with \`engram list --match "${match}"\`, and give that filter to \`engram forget\``;
    report.add(remark(`rows that an earlier import has made of an export of ${product} stay; ${advice}`, row.id));
  }
}
