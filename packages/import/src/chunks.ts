/** Groups the entries of an input for sending. Holds one chunk in memory. */
import { assert } from '@engram/kernel/internal/core';
import type { EarlierIds } from './earlier-ids.js';
import { failure, type Draft, type Entry, type Exchange, type Failure, type FileNote } from './entries.js';

/** A draft as a line of a batch request. */
export interface Line extends Draft {
  readonly space: string;
  readonly json: string;
  /** The id in `json`. An earlier import may have given the record another one than its draft has. */
  readonly sentId: unknown;
  /** The memory of an earlier reading of its row, which goes once the node has this one. */
  readonly replaces?: { readonly id: string; readonly space: string };
}

export type Chunk = readonly (Line | Exclude<Entry, Draft | FileNote | Exchange>)[];

/** Small enough for a response within a fraction of a second, large enough to need few syncs of the disk. */
const entriesMax = 512;
const charactersMax = 1_048_576;

/** The limit of the server. A longer line would be refused there. */
const lineBytesMax = 4 * 1_048_576;

/** Collects entries until they are worth a request. */
export class Chunker<Item> {
  #items: Item[] = [];
  #characters = 0;

  /** Returns the chunk if it is full. */
  add(item: Item, characters: number): readonly Item[] | undefined {
    this.#characters += characters;
    return this.#items.push(item) < entriesMax && this.#characters < charactersMax ? undefined : this.take();
  }

  take(): readonly Item[] {
    const items = this.#items;
    [this.#items, this.#characters] = [[], 0];
    return items;
  }
}

/** @param space Where every memory goes, whatever it says. */
export async function* chunksOf(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  space: string | undefined,
  earlier: EarlierIds,
): AsyncGenerator<Chunk> {
  const chunker = new Chunker<Chunk[number]>();
  for await (const entry of entries) {
    assert(entry.kind !== 'note' && entry.kind !== 'exchange', 'notes and chats are compared with what is stored');
    const next =
      entry.kind === 'draft' ? lineOf(entry, space, await earlier.idOf(entry, spaceOf(entry, space))) : entry;
    const full = chunker.add(next, next.kind === 'draft' ? next.json.length : 0);
    if (full !== undefined) yield full;
  }
  const rest = chunker.take();
  if (rest.length > 0) yield rest;
}

export function lineOf(draft: Draft, forced: string | undefined, id = draft.id): Line | Failure {
  const json = JSON.stringify({ ...draft.fields, id, ...(forced !== undefined && { memory_space: forced }) });
  if (Buffer.byteLength(json) > lineBytesMax) return failure(draft.place, 'is longer than a line may be');
  return { ...draft, space: spaceOf(draft, forced), json, sentId: id };
}

function spaceOf({ fields: { memory_space: own } }: Draft, forced: string | undefined): string {
  return forced ?? (typeof own === 'string' ? own : 'default');
}
