import { EngramError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import type { ToolMemories } from './memory-tools.js';

/** The memories of one space. A call that names another is refused, so no prompt leads a model to another user's. */
export function lockedTo(space: string, memories: ToolMemories): ToolMemories {
  const locked = <Options extends { readonly space?: unknown }>(options: Options | undefined) => {
    if ((options?.space ?? space) === space) return { ...options, space };
    throw new EngramError('forbidden', `this connection cannot use the space ${describeValue(options?.space)}`, {
      hint: 'It is locked to one space. Leave space out.',
    });
  };
  return {
    remember: async (content, options) => memories.remember(content, locked(options)),
    recall: async (cue, options) => memories.recall(cue, locked(options)),
    forget: async (id, options) => memories.forget(id, locked(options)),
    get: async (id, options) => memories.get(id, locked(options)),
    history: async (id, options) => memories.history(id, locked(options)),
    list: async (options) => memories.list(locked(options)),
  };
}
