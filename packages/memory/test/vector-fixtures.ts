import { Random, type MemoryId } from '@engram/kernel';
import type { Memory } from '../src/core/memory.js';
import { MemoryTable } from '../src/core/table/memory-table.js';
import { memoryWith } from './memory-fixtures.js';

export const dayMs = 86_400_000;
const words = ['tea', 'boat', 'garden', 'ferry', 'rent', 'piano', 'winter', 'sold?'];

/** @param common How strong a direction is that all vectors share: at 2, any two have a cosine of about 0.8. */
export function worldOf(seed: string, count: number, dimension: number, common: number) {
  const random = Random.fromSeed(seed);
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random.float() * list.length)]!;
  const noise = () => Float32Array.from({ length: dimension }, () => random.float() - 0.5);
  const [shared, ...topics] = Array.from({ length: 21 }, noise);
  const vector = (topic = pick(topics)) => noise().map((own, i) => 0.8 * own + 0.6 * topic[i]! + common * shared![i]!);
  const memories = Array.from({ length: count }, (_, at) =>
    memoryWith(`m${at}`, `${pick(words)} ${pick(words)} note${at % 97}`, {
      tags: [at % 2 === 0 ? 'even' : 'odd', ...(at % 100 === 7 ? ['rare'] : [])],
      whenMs: at * (dayMs / 24),
      confidence: at % 10 === 0 ? 1 : 0.2,
      embedding: vector(),
    }),
  );
  return { memories, vector };
}

export function tableOf(memories: readonly Memory[], exactMax: number, store?: readonly Memory[]): MemoryTable {
  const table = new MemoryTable();
  table.vectors.exactMax = exactMax;
  const embeddings = new Map<MemoryId, Memory['embedding']>(store?.map(({ id, embedding }) => [id, embedding]));
  if (store) table.vectors.stored = (id) => embeddings.get(id);
  for (const memory of memories) table.add(memory);
  return table;
}
