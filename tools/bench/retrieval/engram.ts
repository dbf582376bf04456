import type { Dispatcher } from 'undici';
import { recallIds, storeAll } from '../locomo/over-http.js';
import type { System } from './score.js';

/** Engram through the public API of a node. Every index is a new space, and memories have no tags. */
export function engramAt(node: Dispatcher): System {
  let spaces = 0;
  return {
    name: 'Engram',
    async index(memories) {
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
      return { search: (text) => recallIds(node, space, { text }) };
    },
  };
}
