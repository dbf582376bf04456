import { nothingRecalled, unlessAbsent, type MemoryOperations, type OperationName } from '@engram/engine/internal/node';
import { parseMemoryId, parseSpaceId, type SpaceId } from '@engram/kernel';
import type { Cue } from '@engram/memory';
import { listRange } from '@engram/memory/internal/node';
import { historyOf } from '../history.js';
import type { ToolMemories } from './memory-tools.js';

/**
 * The memories of this node or its cluster, as the tools of agents call them.
 *
 * @param measured Counts an operation like those of other clients.
 * @param defaultSpace The space of calls that name none. @default 'default'
 */
export function memoriesOf(
  operations: MemoryOperations,
  measured: <Result>(operation: OperationName, work: () => Promise<Result>) => Promise<Result>,
  defaultSpace?: string,
): ToolMemories {
  const spaceOf = (space = defaultSpace ?? 'default'): SpaceId => parseSpaceId(space);
  const marked = <Result extends object>(result: Result): Result =>
    operations.staleReason === undefined ? result : { ...result, partial: true };
  return {
    remember: (content, { space, id, tags = [], whenMs, metadata, idempotencyKey } = {}) =>
      measured('store', async () => {
        const details = {
          ...(id !== undefined && { id: parseMemoryId(id) }),
          ...(whenMs !== undefined && { whenMs }),
          ...(metadata && { metadata }),
        };
        const draft = { space: spaceOf(space), content, tags, ...details };
        return (await operations.store(draft, idempotencyKey === undefined ? {} : { idempotencyKey })).memory;
      }),
    recall: (cue, { space, limit = 10, explain = false } = {}) =>
      measured('recall', async () => {
        const spaces = [spaceOf(space as string | undefined)];
        // A space exists from its first memory on. Until then it is empty.
        return (
          (await unlessAbsent(() => operations.recall({ cue: cue as Cue, spaces, limit, explain }))) ?? nothingRecalled
        );
      }),
    forget: (id, { space } = {}) =>
      measured('forget', async () => {
        const forgotten = await unlessAbsent(() => operations.forget(spaceOf(space), parseMemoryId(id)));
        return forgotten !== undefined;
      }),
    get: (id, { space } = {}) =>
      measured('get', async () =>
        unlessAbsent(async () => marked(await operations.get(spaceOf(space), parseMemoryId(id)))),
      ),
    history: (id, { space } = {}) =>
      measured('get', async () => {
        const history = await unlessAbsent(() => historyOf(operations, spaceOf(space), parseMemoryId(id)));
        return history ? marked(history) : { memories: [], missing: [] };
      }),
    list: ({ space, limit = 100, order, after, ...filter } = {}) =>
      measured('list', async () => {
        const request = {
          limit,
          embeddings: false,
          ...filter,
          ...listRange(order, after),
        };
        const page = await unlessAbsent(() => operations.list(spaceOf(space), request));
        return { ...(page ?? { memories: [] }), partial: operations.staleReason !== undefined };
      }),
  };
}
