/** The same calls on `@engram/memory`, in this process. */
import { openMemories } from '@engram/memory';
import { found, listed, type Calls } from './calls.js';
import type { Workload } from './workload.js';

const fillsAtOnce = 500;

export async function openLibrary(
  directory: string,
  work: Workload,
): Promise<{ calls: Calls; close(): Promise<void> }> {
  const memories = await openMemories({ directory });
  for (let from = 0; from < work.size; from += fillsAtOnce) {
    const drafts = Array.from({ length: Math.min(fillsAtOnce, work.size - from) }, (_, at) => work.memory(from + at));
    await Promise.all(drafts.map(({ content, ...details }) => memories.remember(content, details)));
  }
  return {
    calls: {
      get: async () => found(memories.get(work.id())),
      recall: async () => memories.recall(work.cue()),
      list: async () => memories.list({ limit: listed, tag: work.tag() }),
      store: () => memories.remember(work.text()),
      put: () => memories.put(work.key(), work.text()),
    },
    close: () => memories.close(),
  };
}
