/**
 * An earlier import may have read a row in another way, and so have stored it under another id. That memory stands for the row,
 * unless a column had an effect on it that the column does not have now, such as an expiry. Then the present reading replaces it.
 */
import { EngramError } from '@engram/kernel';
import { expiryOf, type Memory } from '@engram/memory/internal/core';
import type { Wire } from '@engram/contract/wire';
import { inBatches } from '@engram/common/in-batches';
import type { Terminal } from '@engram/terminal';
import type { ApiClient } from '@engram/contract/client/api-client';
import { lineOf, type Chunk, type Line } from './chunks.js';
import { fingerprintOf, isSame, type Body } from './dry-run.js';
import { lastingEffectsOf } from './effects.js';
import type { Draft, Fields } from './entries.js';
import { withRetries } from './retry.js';
import { requestsAtOnce, saysForgotten } from './tombstones.js';

type State = Wire<'Memory'> | 'absent' | 'forgotten' | 'unreadable';

export class FormerRows {
  readonly #cli: Terminal;
  readonly #node: ApiClient;
  readonly #space: string | undefined;
  /** The spaces that did not exist when this import came to them. */
  readonly #newSpaces = new Set<string>();

  /** @param space Where every memory goes, whatever it says. */
  constructor(cli: Terminal, node: ApiClient, space: string | undefined) {
    this.#cli = cli;
    this.#node = node;
    this.#space = space;
  }

  /** The chunk with the lines to send for its rows. */
  resolve(chunk: Chunk): Promise<Chunk> {
    return inBatches(chunk, requestsAtOnce, async (entry) => {
      if (entry.kind !== 'draft') return entry;
      for (const former of entry.formers ?? []) {
        const line = await this.#lineFor(entry, former);
        if (line !== undefined) return line;
      }
      return entry;
    });
  }

  /** Forgets the memory that a line replaces. The node must have that of the line. */
  async forgetReplaced({ replaces }: Line): Promise<void> {
    await withRetries(this.#cli, () => this.#node.forget(replaces!.id, replaces!.space));
  }

  /** Undefined if the node has no trace of the former reading. */
  async #lineFor(line: Line, draft: Draft): Promise<Chunk[number] | undefined> {
    const former = lineOf(draft, this.#space);
    if (former.kind !== 'draft') return undefined;
    const effects = lastingEffectsOf(line.fields);
    const isHarmless = lastingEffectsOf(former.fields).every((effect) => effects.includes(effect));
    const sharesId = former.id === line.id && former.space === line.space;
    const state = await this.#stateOf(former);
    if (state === 'absent') return undefined;
    // Without a look, only the former id is sure to store nothing twice.
    if (state === 'unreadable') return isHarmless ? former : undefined;
    // A forgotten id cannot be used again.
    const successor = sharesId ? lineOf({ ...line, id: line.derivedId, isDerived: true }, this.#space) : line;
    if (successor.kind !== 'draft') return successor;
    if (state === 'forgotten') {
      const hasExpired = !isHarmless && (expiryOf(former.fields as Partial<Memory>) ?? Infinity) <= Date.now();
      return hasExpired || (await this.#stateOf(successor)) !== 'absent' ? successor : former;
    }
    const readings = [former.fields, former.earlierFields ?? former.fields];
    const isOfRow = (former.isDerived && !sharesId) || readings.some((fields) => hasFields(state, fields));
    if (!isOfRow) return undefined;
    if (isHarmless || (await this.#isCorrected(state))) return former;
    return { ...successor, replaces: { id: state.id, space: former.space } };
  }

  /** Under a new id, a corrected row would count again. */
  async #isCorrected({ id, memory_space: space }: Wire<'Memory'>): Promise<boolean> {
    return (await withRetries(this.#cli, () => this.#node.history(id, space))).memories.length > 1;
  }

  async #stateOf({ id, space }: Line): Promise<State> {
    if (this.#newSpaces.has(space)) return 'absent';
    try {
      return await withRetries(this.#cli, () => this.#node.get(String(id), space));
    } catch (error) {
      if (!(error instanceof EngramError)) throw error;
      if (error.code === 'forbidden') return 'unreadable';
      // A name that is no space is reported with its row.
      if (error.code === 'space_not_found') this.#newSpaces.add(space);
      else if (error.code !== 'memory_not_found' && error.code !== 'invalid_argument') throw error;
      return saysForgotten(error) ? 'forgotten' : 'absent';
    }
  }
}

/** Whether a memory has these fields, whatever its vector is. */
export function hasFields(memory: Wire<'Memory'>, { embedding: _embedding, ...fields }: Fields): boolean {
  return isSame(fingerprintOf(fields as Body), fingerprintOf(memory));
}
