/** Groups the entries of an input for sending. Holds one chunk in memory. */
import type { EarlierIds } from './earlier-ids.js';
import { failure, type Draft, type Entry, type NotesFile } from './entries.js';

/** A draft as a line of a batch request. */
export interface Line extends Draft {
  readonly space: string;
  readonly json: string;
}

export type Chunk = readonly (Line | Exclude<Entry, Draft | NotesFile>)[];

/** Small enough for a response within a fraction of a second, large enough to need few syncs of the disk. */
const entriesMax = 512;
const charactersMax = 1_048_576;

/** The limit of the server. A longer line would be refused there. */
const lineBytesMax = 4 * 1_048_576;

/** @param space Where every memory goes, whatever it says. */
export async function* chunksOf(
  entries: AsyncIterable<Entry>,
  space: string | undefined,
  earlier: EarlierIds,
): AsyncGenerator<Chunk> {
  let chunk: Chunk[number][] = [];
  let characters = 0;
  for await (const entry of entries) {
    const parts = entry.kind === 'notes-file' ? await earlier.notesOf(entry, space ?? 'default') : [entry];
    for (const part of parts) {
      const next = part.kind === 'draft' ? await lineOf(part, space, earlier) : part;
      chunk.push(next);
      if (next.kind === 'draft') characters += next.json.length;
      if (chunk.length < entriesMax && characters < charactersMax) continue;
      yield chunk;
      [chunk, characters] = [[], 0];
    }
  }
  if (chunk.length > 0) yield chunk;
}

async function lineOf(draft: Draft, forced: string | undefined, earlier: EarlierIds): Promise<Chunk[number]> {
  const own = draft.fields['memory_space'];
  const space = forced ?? (typeof own === 'string' ? own : 'default');
  const id = await earlier.idOf(draft, space);
  const json = JSON.stringify({ ...draft.fields, id, ...(forced !== undefined && { memory_space: forced }) });
  if (Buffer.byteLength(json) > lineBytesMax) return failure(draft.place, 'is longer than a line may be');
  return { ...draft, space, json };
}
