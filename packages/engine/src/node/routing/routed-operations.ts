/** The operations of one request, on any space of the cluster. */
import { type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { Conflict, Memory, SpacePolicy, SpaceSummary, MemoryDraft } from '@engram/memory';
import { checkFilter } from '@engram/memory/internal/core';
import { isKeyed, isSlot } from '@engram/memory/internal/node';
import type { AgedPattern } from '../../core/patterns/consolidation-record.js';
import type {
  BatchResult,
  ConflictList,
  ConflictsRequest,
  Durability,
  ForgetResult,
  ListRequest,
  RecallAnswer,
  RecallRequest,
  Resolution,
  SpaceRange,
  StoreResult,
  WriteOptions,
} from '../engine/index.js';
import { erasing } from '../erasure/absent-writes.js';
import { RoutedErasure } from '../erasure/routed-erasure.js';
import { ackMessage } from '../messages/ack-levels.js';
import { conflictOf, resolutionMessage } from '../messages/conflicts.js';
import { durabilityOf, memoryOf, spaceSummaryOf } from '../messages/from-message.js';
import { orderMessage } from '../messages/list-orders.js';
import { filterMessage, policyMessage } from '../messages/to-message.js';
import type { PatternsOptions } from '../patterns/consolidator.js';
import { forEachConcurrent } from './for-each-concurrent.js';
import { everySpace, spacesHere, spacesThere } from './every-space.js';
import { checkMatchIsKnown } from './match-format.js';
import type { ListAnswer, MemoryOperations, ReadOptions, RecallOptions, SpaceList } from './operations.js';
import { RequestContext } from './request-context.js';
import { patterns } from './routed-patterns.js';
import { recall } from './routed-recall.js';
import { store, storeBatch, write } from './routed-writes.js';
import { inTimeFor } from '../engine/write-pace.js';

/** Each operation states how it is answered on this node, and how by another. */
export class RoutedOperations extends RequestContext implements MemoryOperations {
  get erasure(): RoutedErasure {
    return new RoutedErasure(this);
  }

  store(draft: MemoryDraft, options: WriteOptions = {}): Promise<StoreResult> {
    return store(this, 'store', draft, inTimeFor(this.caller, options), this.budgetMs());
  }

  storeBatch(drafts: readonly MemoryDraft[], options: WriteOptions = {}): Promise<readonly BatchResult[]> {
    return storeBatch(this, drafts, inTimeFor(this.caller, options));
  }

  forget(space: SpaceId, id: MemoryId, given: WriteOptions = {}): Promise<ForgetResult> {
    const { engine, requests } = this.parts;
    const options = inTimeFor(this.caller, given);
    const { idempotencyKey } = options;
    // A forgotten memory stays forgotten, but a key can be put again.
    const idempotent = !isSlot(id) || idempotencyKey !== undefined;
    const forget = (): Promise<ForgetResult> =>
      write(this, { operation: 'forget', kind: 'write', space, idempotent }, options, {
        local: async () => this.wrote(await engine.forget(space, id, options)),
        provisional: isKeyed(id) ? undefined : (replica) => replica.forget(space, id),
        remote: async (node, deadlineMs, isProvisional) => {
          const { durability, exchanges } = await requests.forward(
            node,
            'forget',
            { memorySpace: space, id, ack: ackMessage(options.ack), idempotencyKey },
            this.writing(deadlineMs, idempotent, isProvisional),
          );
          return { durability: durabilityOf(durability), ...(exchanges !== undefined && { exchanges }) };
        },
      });
    return isKeyed(id) ? forget() : erasing(this, space, forget);
  }

  get(space: SpaceId, id: MemoryId): Promise<Memory> {
    const { engine, requests } = this.parts;
    const terms = { operation: 'get', kind: 'read', space, id, current: true } as const;
    return this.read(terms, {
      local: () => engine.get(space, id),
      remote: async (node, deadlineMs, staleReason) => {
        const call = this.reading(deadlineMs, staleReason);
        return memoryOf((await requests.forward(node, 'get', { memorySpace: space, id }, call)).memory);
      },
    });
  }

  async list(space: SpaceId, request: ListRequest & ReadOptions): Promise<ListAnswer> {
    checkMatchIsKnown(this, request);
    const { engine, requests } = this.parts;
    const { tag, limit, after, embeddings = false, consistency = this.consistency } = request;
    const terms = { operation: 'list', kind: 'read', space, consistency, current: true } as const;
    return this.read(terms, {
      local: () => engine.list(space, request),
      remote: async (node, deadlineMs, staleReason) => {
        checkFilter(request);
        const { after: whenAfter, before: whenBefore, ...values } = filterMessage(request);
        const order = orderMessage(request.order);
        const { memories, superseded, next } = await requests.forward(
          node,
          'list',
          {
            memorySpace: space,
            tag,
            limit,
            order,
            after,
            includeEmbeddings: embeddings,
            whenAfter,
            whenBefore,
            ...values,
          },
          this.reading(deadlineMs, staleReason, consistency),
        );
        return {
          memories: memories.map(memoryOf),
          ...(superseded.length > 0 && { superseded: superseded as MemoryId[] }),
          ...(next === undefined ? {} : { next: next as MemoryId }),
        };
      },
    });
  }

  async recall(request: RecallRequest & RecallOptions): Promise<RecallAnswer> {
    const answer = await recall(this, request);
    if (answer.partial && this.isOfClient) this.parts.router.metrics?.answeredPartially();
    return answer;
  }

  /** Asks each node at most once. A request that was forwarded, or must not be, is answered from the local replicas. */
  async listSpaces(range: SpaceRange = {}): Promise<SpaceList> {
    const { engine, router } = this.parts;
    if (!this.mayForward) return spacesHere(router, engine, range, this.isOfClient);
    return everySpace(
      router,
      engine,
      range,
      (node, deadlineMs) => this.#spacesOf(node, range, deadlineMs),
      this.budgetMs(),
    );
  }

  space(space: SpaceId): Promise<SpaceSummary> {
    const { engine, requests } = this.parts;
    const terms = { operation: 'spaces', kind: 'read', space, current: true } as const;
    return this.read(terms, {
      local: () => engine.space(space),
      remote: async (node, deadlineMs, staleReason) => {
        const call = this.reading(deadlineMs, staleReason);
        return spaceSummaryOf((await requests.forward(node, 'getSpace', { memorySpace: space }, call)).space);
      },
    });
  }

  patterns(space: SpaceId, limit: number, options: PatternsOptions = {}): Promise<readonly AgedPattern[]> {
    return patterns(this, space, limit, options);
  }

  setSpacePolicy(
    space: SpaceId,
    policy: SpacePolicy,
  ): Promise<{ readonly summary: SpaceSummary; readonly durability: Durability }> {
    const { engine, requests } = this.parts;
    return this.run(
      // A policy is replaced as a whole, so the request is idempotent.
      { operation: 'set_space_policy', kind: 'write', space, idempotent: true },
      {
        local: async () => this.wrote(await engine.setSpacePolicy(space, policy)),
        remote: async (node, deadlineMs) => {
          const request = { memorySpace: space, policy: policyMessage(policy) };
          const answer = await requests.forward(node, 'setSpacePolicy', request, this.writing(deadlineMs, true));
          return { summary: spaceSummaryOf(answer.space), durability: durabilityOf(answer.durability) };
        },
      },
    );
  }

  /** Asks all nodes, because each knows only the conflicts in its replicas. */
  async listConflicts(request: ConflictsRequest): Promise<ConflictList> {
    const { engine, requests, router } = this.parts;
    const { space, limit } = request;
    const here = engine.listConflicts(request);
    const map = router.cluster.map();
    if (!this.mayForward || map === undefined) return here;
    const answers = new Map<NodeId, readonly Conflict[]>([[engine.nodeId, here.conflicts]]);
    const missingNodes: NodeId[] = [];
    const others = map.roster.map(({ id }) => id).filter((id) => id !== engine.nodeId);
    await forEachConcurrent(4, others, async (node) => {
      const message = { limit, includeDecided: request.which === 'all' };
      const call = this.reading(this.budgetMs() / 2, undefined, 'any');
      const answer = router.cluster.isAlive(node)
        ? await requests.forward(node, 'listConflicts', message, call).catch(() => undefined)
        : undefined;
      if (answer === undefined) return void missingNodes.push(node);
      const wanted = answer.conflicts.filter(({ memorySpace }) => space === undefined || memorySpace === space);
      answers.set(node, wanted.map(conflictOf));
      // The message names no space, so earlier spaces can fill the primary's answer. Other replicas then stand in.
      const last = answer.conflicts[limit - 1]?.memorySpace;
      const isCut = space !== undefined && last !== undefined && last <= space && wanted.length < limit;
      if (isCut && map.table[router.partitionOf(space as SpaceId)]?.primary === node) missingNodes.push(node);
    });
    const found = new Map<string, Conflict>();
    for (const [node, conflicts] of answers)
      for (const conflict of conflicts) {
        const primary = map.table[router.partitionOf(spaceOf(conflict))]?.primary;
        // Other replicas may not know the latest decisions yet.
        const standsIn = primary === undefined || !answers.has(primary) || missingNodes.includes(primary);
        if (primary === node || (standsIn && !found.has(keyOf(conflict)))) found.set(keyOf(conflict), conflict);
      }
    const conflicts = [...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, conflict]) => conflict);
    return { conflicts: conflicts.slice(0, limit), missingNodes: missingNodes.sort() };
  }

  decideConflict(space: SpaceId, id: MemoryId, resolution: Resolution): Promise<Conflict> {
    const { engine, requests } = this.parts;
    return this.run(
      { operation: 'conflicts', kind: 'write', space, idempotent: true },
      {
        local: () => engine.decideConflict(space, id, resolution),
        remote: async (node, deadlineMs) => {
          const request = { memorySpace: space, id, ...resolutionMessage(resolution) };
          const { conflict } = await requests.forward(node, 'decideConflict', request, this.writing(deadlineMs, true));
          return conflictOf(conflict);
        },
      },
    );
  }

  /** Lists the spaces in the replicas of another node. */
  #spacesOf(node: NodeId, range: SpaceRange, deadlineMs: number): Promise<SpaceList> {
    const { requests, router } = this.parts;
    const endsAtMs = router.nowMs() + deadlineMs;
    return spacesThere(range, (page) =>
      requests.forward(node, 'listSpaces', page, this.reading(endsAtMs - router.nowMs(), undefined, 'primary')),
    );
  }
}

function spaceOf({ memory, others }: Conflict): SpaceId {
  return (memory ?? others[0]!).space;
}

function keyOf(conflict: Conflict): string {
  return `${spaceOf(conflict)} ${(conflict.memory ?? conflict.others[0]!).id}`;
}
