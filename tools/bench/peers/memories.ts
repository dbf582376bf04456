import type { Corpus } from '../corpus.js';

/** The size of every write in the comparison, give or take a few bytes. */
export const MEMORY_BYTES = 350;

/** The JSON of a memory, as a client sends it to Engram. Short texts are continued with the next ones. */
export function memoryOfFixedSize(corpus: Corpus, index: number, space: string): string {
  const { content, tags } = corpus.memory(index);
  let text = content;
  for (let next = index + 1; text.length < MEMORY_BYTES; next += 1) text += ` ${corpus.memory(next).content}`;
  const json = (content: string): string => JSON.stringify({ memory_space: space, content, tags });
  return json(text.slice(0, MEMORY_BYTES - json('').length));
}

export const BULK_ITEMS = 400;

/** Joins the JSON of memories into arrays. The last one is filled up with the first memories. */
export function bulkBodies(memories: readonly Buffer[]): Buffer[] {
  return Array.from({ length: Math.ceil(memories.length / BULK_ITEMS) }, (_, batch) => {
    const items = Array.from({ length: BULK_ITEMS }, (_, at) => memories[(batch * BULK_ITEMS + at) % memories.length]);
    return Buffer.from(`[${items.join()}]`);
  });
}
