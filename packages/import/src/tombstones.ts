/**
 * Tells a note that a sync has removed from one that was forgotten on purpose. Both leave a tombstone, but only the first
 * may return. So a sync leaves a second tombstone, its mark, under `ID.removed`. Marks are on the node, which makes them
 * the same for every machine that syncs, and no recall, list or export shows them.
 */
import { EngramError } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/internal/choices';
import { inBatches } from '@engram/common/in-batches';
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import type { Terminal } from '@engram/terminal';
import type { Line } from './chunks.js';
import { withGeneration } from './ids.js';
import { withRetries } from './retry.js';
import { Sender } from './send.js';

/** Requests that are under way at once share a sync of the node's disk. */
export const requestsAtOnce = 32;
export const removalsAtOnce = 256;

/** A tombstone needs a memory first. If an import stops in between, this one expires by itself. */
const placeholder = {
  content: '-',
  when: '1970-01-01T00:00:00Z',
  metadata: { [metadataKeys.expiresAt]: '2000-01-01T00:00:00Z' },
};

/** Whether a read has failed because the memory was forgotten. */
export function saysForgotten({ details }: EngramError): boolean {
  return details['forgotten'] === true;
}

export class Tombstones {
  readonly #cli: Terminal;
  readonly #node: ApiClient | undefined;
  readonly #space: string;
  readonly #isDryRun: boolean;

  /** @param node Undefined only in a dry run. */
  constructor(cli: Terminal, node: ApiClient | undefined, space: string, isDryRun: boolean) {
    this.#cli = cli;
    this.#node = node;
    this.#space = space;
    this.#isDryRun = isDryRun;
  }

  /** The first generation of a note, from `first` on, that no sync has removed. */
  async openGeneration(id: string, first: number): Promise<number> {
    // Generations are removed in order, so their marks have no gaps.
    let [marked, open] = [first - 1, first];
    while (await this.hasMark(markOf(withGeneration(id, open)))) [marked, open] = [open, 2 * open - first + 1];
    while (open - marked > 1) {
      const middle = Math.floor((marked + open) / 2);
      if (await this.hasMark(markOf(withGeneration(id, middle)))) marked = middle;
      else open = middle;
    }
    return open;
  }

  async isForgottenOnPurpose(id: string): Promise<boolean> {
    if ((await this.stateOf(id)) !== 'forgotten') return false;
    return (await this.stateOf(withGeneration(id, await this.openGeneration(id, 0)))) === 'forgotten';
  }

  /** Forgets notes so that they can return. The marks come first: without one, a note would stay away. */
  async remove(ids: readonly string[]): Promise<void> {
    await this.bury(ids.map(markOf));
    if (!this.#isDryRun) await inBatches(ids, requestsAtOnce, (id) => this.#forget(id));
  }

  /** Leaves a tombstone under each id that has no memory, and returns how many are new. */
  async bury(ids: readonly string[]): Promise<number> {
    if (this.#node === undefined || this.#isDryRun) return 0;
    const space = this.#space;
    const lines = ids.map((id): Line => {
      const json = JSON.stringify({ ...placeholder, id, memory_space: space });
      return { kind: 'draft', place: id, fields: placeholder, id, sentId: id, isDerived: true, space, json };
    });
    const results = new Map<Line, BatchLine>();
    await new Sender(this.#cli, this.#node).send(lines, results);
    await inBatches([...results], requestsAtOnce, async ([{ place: id }, { error }]) => {
      if (error === undefined) await this.#forget(id);
      else if (error.code !== 'id_forgotten' && error.code !== 'id_conflict')
        throw new EngramError('precondition_failed', `the node refused to record ${id}: ${error.message}`, {
          ...(error.hint && { hint: error.hint }),
        });
    });
    return [...results.values()].filter(({ error }) => error === undefined).length;
  }

  /** Forgetting succeeds for a tombstone and fails for an unknown id, also for keys that cannot read. */
  async hasMark(mark: string): Promise<boolean> {
    return this.#isDryRun ? (await this.stateOf(mark)) !== 'unknown' : this.#forget(mark);
  }

  async #forget(id: string): Promise<boolean> {
    try {
      await withRetries(this.#cli, () => this.#node!.forget(id, this.#space));
      return true;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  }

  async stateOf(id: string): Promise<'stored' | 'forgotten' | 'unknown'> {
    const node = this.#node;
    if (node === undefined) return 'unknown';
    try {
      await withRetries(this.#cli, () => node.get(id, this.#space));
      return 'stored';
    } catch (error) {
      if (isAbsent(error)) return saysForgotten(error) ? 'forgotten' : 'unknown';
      throw error;
    }
  }
}

const markOf = (id: string): string => `${id}.removed`;

export function isAbsent(error: unknown): error is EngramError {
  return error instanceof EngramError && (error.code === 'memory_not_found' || error.code === 'space_not_found');
}
