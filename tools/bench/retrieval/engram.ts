import type { Dispatcher } from 'undici';
import { recallIds, storeAll } from '../locomo/over-http.js';
import type { System } from './score.js';
import type { SetMemory } from './sets.js';
import type { Recall } from './thresholds.js';

let spaces = 0;

/** Stores the memories in a new space, without tags. */
export async function storeInNewSpace(node: Dispatcher, memories: readonly SetMemory[]): Promise<Recall> {
  const space = `retrieval-${(spaces += 1)}`;
  await storeAll(
    node,
    memories.map(({ id, content, whenMs }) => ({
      id,
      content,
      when: new Date(whenMs).toISOString(),
      memory_space: space,
    })),
  );
  return (text, minConfidence) => recallIds(node, space, { text }, minConfidence);
}

/** Engram through the public API of a node. */
export function engramAt(node: Dispatcher): System {
  return {
    name: 'Engram',
    async index(memories) {
      const recall = await storeInNewSpace(node, memories);
      return { search: (text) => recall(text, 0) };
    },
  };
}
