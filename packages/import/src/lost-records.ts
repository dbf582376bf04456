/** An edited record is a new memory. This finds the earlier ones of a file, which stay, so that the report can name them. */
import { EngramError } from '@engram/kernel';
import { forgetCommandFor } from '@engram/agents/forget-command';
import { originKeys } from '@engram/agents/origins';
import type { ApiClient } from '@engram/contract/client/api-client';
import { counted, firstOf } from '@engram/common/missing';
import type { Line } from './chunks.js';
import { remark, type Remark } from './entries.js';
import type { ImportOptions } from './options.js';

/** Further memories of a file are not looked at. */
const trackedMax = 250_000;
const idsShown = 5;

export class LostRecords {
  readonly #client: Pick<ApiClient, 'list'>;
  readonly #file: string;
  /** By space: the ids that earlier imports have stored from the file, and that this one has not come to. */
  readonly #unseen = new Map<string, Set<unknown>>();
  #tracked = 0;

  /** @param file See `originKeys.file`. */
  constructor(client: Pick<ApiClient, 'list'>, file: string) {
    this.#client = client;
    this.#file = file;
  }

  /** Call it before the lines are sent. */
  async see(lines: readonly Line[]): Promise<void> {
    for (const { space, sentId } of lines) {
      if (!this.#unseen.has(space)) this.#unseen.set(space, await this.#storedIn(space));
      this.#unseen.get(space)!.delete(sentId);
    }
  }

  *remarks(options: ImportOptions): Generator<Remark> {
    for (const [space, ids] of this.#unseen) {
      if (ids.size === 0) continue;
      const command = `${forgetCommandFor([], { ...options, space })} ID…`;
      yield remark(
        `the file has changed or lost ${counted(ids.size, 'record')} since an earlier import, and the old text stays; \`${command}\` removes it`,
        firstOf([...ids].map(String), idsShown),
      );
    }
  }

  async #storedIn(space: string): Promise<Set<unknown>> {
    const ids = new Set<unknown>();
    const request = { space, metadata: [`${originKeys.file}=${this.#file}`], limit: 1_000 };
    let cursor: string | undefined;
    try {
      do {
        const { memories, next } = await this.#client.list({ ...request, cursor });
        // A correction has the metadata of what it corrects, and an id that is no hash.
        for (const { id, superseded } of memories) if (superseded !== true && hashId.test(id)) ids.add(id);
        this.#tracked += memories.length;
        cursor = next;
      } while (cursor !== undefined && this.#tracked < trackedMax);
    } catch (error) {
      // The space may be new, and the key may only write. Any other refusal meets the import itself next.
      if (!(error instanceof EngramError) || error.retryable) throw error;
    }
    return ids;
  }
}

const hashId = /^(row|line|vector|mem0|copy)-/;
