/** The operations of one request, on any space of the cluster. */
import { isNodeId, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import {
  checkCue,
  checkFilter,
  checkRecallOptions,
  defaultSpace,
  type Conflict,
  type Memory,
  type Pattern,
  type SpacePolicy,
  type SpaceSummary,
  type MemoryDraft,
} from '@engram/memory';
import type {
  BatchResult,
  ConflictList,
  ConflictsRequest,
  Durability,
  ListRequest,
  MissingPart,
  RecallAnswer,
  RecallRequest,
  Resolution,
  StoreResult,
  WriteOptions,
} from '../engine/index.js';
import { ackMessage } from '../messages/ack-levels.js';
import { conflictOf, resolutionMessage } from '../messages/conflicts.js';
import { durabilityOf, memoryOf, patternOf, recallAnswerOf, spaceSummaryOf } from '../messages/from-message.js';
import { filterMessage, policyMessage, recallRequestMessage } from '../messages/to-message.js';
import { forEachConcurrent } from './for-each-concurrent.js';
import { everySpace, spacesHere } from './every-space.js';
import type { ListAnswer, MemoryOperations, ReadOptions, RecallOptions, SpaceList } from './operations.js';
import { withReducedConfidence, nothingRecalled, missingShare } from './partial-recall.js';
import type { Consistency } from './route.js';
import { readMaybeStale, RequestContext, type LocalEngine } from './request-context.js';
import { store, storeBatch, write } from './routed-writes.js';

/** Each operation states how it is answered on this node, and how by another. */
export class RoutedOperations extends RequestContext implements MemoryOperations {
  store(draft: MemoryDraft, options: WriteOptions = {}): Promise<StoreResult> {
    return store(this, 'store', draft, options, this.budgetMs());
  }

  storeBatch(drafts: readonly MemoryDraft[], options: WriteOptions = {}): Promise<readonly BatchResult[]> {
    return storeBatch(this, drafts, options);
  }

  forget(space: SpaceId, id: MemoryId, options: WriteOptions = {}): Promise<{ readonly durability: Durability }> {
    const { engine, requests } = this.parts;
    // Forgetting is idempotent: a forgotten memory stays forgotten.
    return write(this, { operation: 'forget', kind: 'write', space, idempotent: true }, options, {
      local: async () => this.wrote(await engine.forget(space, id, options)),
      provisional: (replica) => replica.forget(space, id),
      remote: async (node, deadlineMs, isProvisional) => {
        const { durability } = await requests.forward(
          node,
          'forget',
          { memorySpace: space, id, ack: ackMessage(options.ack) },
          this.writing(deadlineMs, true, isProvisional),
        );
        return { durability: durabilityOf(durability) };
      },
    });
  }

  get(space: SpaceId, id: MemoryId): Promise<Memory> {
    const { engine, requests } = this.parts;
    return this.read(
      { operation: 'get', kind: 'read', space },
      {
        local: () => engine.get(space, id),
        remote: async (node, deadlineMs, staleReason) =>
          memoryOf(
            (await requests.forward(node, 'get', { memorySpace: space, id }, this.reading(deadlineMs, staleReason)))
              .memory,
          ),
      },
    );
  }

  list(space: SpaceId, request: ListRequest & ReadOptions): Promise<ListAnswer> {
    const { engine, requests } = this.parts;
    const { tag, limit, after, embeddings = false, consistency = this.consistency } = request;
    return this.read(
      { operation: 'list', kind: 'read', space, consistency },
      {
        local: () => engine.list(space, request),
        remote: async (node, deadlineMs, staleReason) => {
          checkFilter(request);
          const { after: whenAfter, before: whenBefore, metadata } = filterMessage(request);
          const { memories, superseded, next } = await requests.forward(
            node,
            'list',
            { memorySpace: space, tag, limit, after, includeEmbeddings: embeddings, whenAfter, whenBefore, metadata },
            this.reading(deadlineMs, staleReason, consistency),
          );
          return {
            memories: memories.map(memoryOf),
            ...(superseded.length > 0 && { superseded: superseded as MemoryId[] }),
            ...(next === undefined ? {} : { next: next as MemoryId }),
          };
        },
      },
    );
  }

  async recall(request: RecallRequest & RecallOptions): Promise<RecallAnswer> {
    const answer = await this.#recall(request);
    if (answer.partial && this.isOfClient) this.parts.router.metrics?.answeredPartially();
    return answer;
  }

  async #recall(request: RecallRequest & RecallOptions): Promise<RecallAnswer> {
    checkCue(request.cue);
    checkRecallOptions(request);
    const { engine } = this.parts;
    const { consistency = this.consistency, timeoutMs = engine.recallTimeoutMs } = request;
    const spaces = request.spaces === '*' ? '*' : [...new Set(request.spaces)];
    const [first, ...others] = spaces;
    // A request for some partitions comes from another node, and this one answers from its replicas.
    const isPart = request.partitions !== undefined;
    if (spaces === '*' || first === undefined || others.length > 0 || isPart)
      return this.#recallEverywhere(request, spaces, consistency, this.budgetMs(timeoutMs));
    const terms = {
      operation: 'recall',
      kind: 'read',
      space: first as SpaceId,
      consistency,
      budgetMs: this.budgetMs(timeoutMs),
    } as const;
    const remote = async (node: NodeId, deadlineMs: number, staleReason: string | undefined): Promise<RecallAnswer> => {
      // The other node gets less than the remaining time, so that its answer arrives before the deadline.
      const message = recallRequestMessage(request, spaces, Math.max(1, Math.floor(deadlineMs * 0.9)));
      const answer = recallAnswerOf(
        await this.parts.requests.forward(node, 'recall', message, this.reading(deadlineMs, staleReason, consistency)),
      );
      return this.#markStale(first as SpaceId, staleReason, answer);
    };
    return this.read(terms, {
      local: async (staleReason) =>
        this.#markStale(first as SpaceId, staleReason, await this.#recallFromEngine(request, 1)),
      remote,
    });
  }

  /** Asks each node at most once. A request that was forwarded, or must not be, is answered from the local replicas. */
  async listSpaces(): Promise<SpaceList> {
    const { engine, router } = this.parts;
    if (!this.mayForward) return spacesHere(router, engine);
    return everySpace(router, engine, (node, deadlineMs) => this.#spacesOf(node, deadlineMs), this.budgetMs());
  }

  space(space: SpaceId): Promise<SpaceSummary> {
    const { engine, requests } = this.parts;
    return this.read(
      { operation: 'spaces', kind: 'read', space },
      {
        local: () => engine.space(space),
        remote: async (node, deadlineMs, staleReason) => {
          const call = this.reading(deadlineMs, staleReason);
          return spaceSummaryOf((await requests.forward(node, 'getSpace', { memorySpace: space }, call)).space);
        },
      },
    );
  }

  patterns(space: SpaceId, limit: number): Promise<readonly Pattern[]> {
    const { engine, requests } = this.parts;
    return this.read(
      { operation: 'patterns', kind: 'read', space },
      {
        local: () => engine.patterns(space, limit),
        remote: async (node, deadlineMs, staleReason) => {
          const call = this.reading(deadlineMs, staleReason);
          return (await requests.forward(node, 'listPatterns', { memorySpace: space, limit }, call)).patterns.map(
            patternOf,
          );
        },
      },
    );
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
    const here = engine.listConflicts(request);
    const map = router.cluster.map();
    if (!this.mayForward || map === undefined) return here;
    const answers = new Map<NodeId, readonly Conflict[]>([[engine.nodeId, here.conflicts]]);
    const missingNodes: NodeId[] = [];
    const others = map.roster.map(({ id }) => id).filter((id) => id !== engine.nodeId);
    await forEachConcurrent(4, others, async (node) => {
      const message = { limit: request.limit, includeDecided: request.which === 'all' };
      const call = this.reading(this.budgetMs() / 2, undefined, 'any');
      const answer = router.cluster.isAlive(node)
        ? await requests.forward(node, 'listConflicts', message, call).catch(() => undefined)
        : undefined;
      if (answer === undefined) missingNodes.push(node);
      else answers.set(node, answer.conflicts.map(conflictOf));
    });
    const found = new Map<string, Conflict>();
    for (const [node, conflicts] of answers)
      for (const conflict of conflicts) {
        const primary = map.table[router.partitionOf(spaceOf(conflict))]?.primary;
        // Other replicas may not know the latest decisions yet.
        if (primary === node || primary === undefined || !answers.has(primary)) found.set(keyOf(conflict), conflict);
      }
    const conflicts = [...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, conflict]) => conflict);
    return { conflicts: conflicts.slice(0, request.limit), missingNodes: missingNodes.sort() };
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
  async #spacesOf(node: NodeId, deadlineMs: number): Promise<SpaceList> {
    const { requests, router } = this.parts;
    const endsAtMs = router.nowMs() + deadlineMs;
    const spaces: SpaceSummary[] = [];
    for (let after: string | undefined; ; ) {
      const call = this.reading(endsAtMs - router.nowMs(), undefined, 'primary');
      const page = await requests.forward(node, 'listSpaces', { limit: spacesPerRequest, after }, call);
      spaces.push(...page.spaces.map(spaceSummaryOf));
      after = page.next;
      if (after === undefined)
        return {
          spaces,
          missing: page.missing.map(({ partitions, node: of, reason }) => ({
            partitions,
            node: isNodeId(of) ? of : undefined,
            reason,
          })),
        };
    }
  }

  /** Asks the nodes that have the spaces. A request that another node has sent is answered from the local replicas. */
  async #recallEverywhere(
    request: RecallRequest & RecallOptions,
    asked: readonly SpaceId[] | '*',
    consistency: Consistency,
    deadlineMs: number,
  ): Promise<RecallAnswer> {
    const { engine, router, requests, recalls } = this.parts;
    const map = router.cluster.map();
    const named = new Map<number, SpaceId[]>();
    for (const space of asked === '*' ? [] : asked) {
      const partition = router.partitionOf(space);
      named.set(partition, [...(named.get(partition) ?? []), space]);
    }
    const partitions = asked === '*' ? [...(map?.table.keys() ?? [])] : [...named.keys()];
    const isHere = consistency === 'any' && partitions.every((partition) => router.hasReplica(partition));
    if (!this.mayForward || map === undefined || partitions.length === 0 || isHere)
      return this.#recallHere(request, asked);
    const self = engine.nodeId;
    // Asked once for each node, and not for each of a thousand partitions.
    const reached = new Set(map.roster.map(({ id }) => id).filter((id) => id === self || router.cluster.isAlive(id)));
    const askedNodes = new Set<NodeId>();
    const answer = await recalls.recall({
      request,
      map,
      partitions,
      named,
      deadlineMs,
      signal: this.caller.signal,
      onImproved: request.onImproved,
      partitionOf: (space) => router.partitionOf(space),
      order: (replicas) => {
        const able = replicas.filter((node) => reached.has(node));
        return consistency === 'any' ? able.toSorted((a, b) => Number(b === self) - Number(a === self)) : able;
      },
      ask: async (node, of, part, leftMs) => {
        askedNodes.add(node);
        const spaces = asked === '*' ? '*' : of.flatMap((partition) => named.get(partition)!);
        if (node === self) return this.#recallHere({ ...part, partitions: of, timeoutMs: leftMs }, spaces);
        // The other node gets less than the remaining time, so that its answer arrives before the deadline.
        const message = recallRequestMessage(
          { ...part, partitions: of },
          spaces,
          Math.max(1, Math.floor(leftMs * 0.9)),
        );
        return recallAnswerOf(
          await requests.forward(node, 'recall', message, this.reading(leftMs, undefined, consistency)),
        );
      },
    });
    if (this.isOfClient) router.metrics?.gathered(askedNodes.size, answer.tookMs / 1_000);
    return answer;
  }

  /**
   * Recalls from the local replicas. A partition counts as missing if this node has no replica of it, or if its
   * replica lacks writes of the client. If the replica may be behind its primary, the share that it may lack counts
   * as missing.
   */
  async #recallHere(request: RecallRequest & ReadOptions, asked: readonly SpaceId[] | '*'): Promise<RecallAnswer> {
    const { engine, router, recalls } = this.parts;
    const map = router.cluster.map();
    if (map === undefined) return this.#recallWithoutMap(request, asked);
    const partitions =
      asked === '*' ? (request.partitions ?? [...map.table.keys()]) : asked.map((space) => router.partitionOf(space));
    const wanted = new Set(partitions);
    const behind = await this.behind(partitions, request.timeoutMs);
    const isAbsent = (partition: number): boolean => !router.hasReplica(partition) || behind.has(partition);
    const here = (asked === '*' ? spacesWithin(engine, request).map(({ space }) => space) : asked).filter(
      (space) => wanted.has(router.partitionOf(space)) && !isAbsent(router.partitionOf(space)),
    );
    const memories = this.#sizes();
    recalls.sizes.learn(
      partitions.filter((partition) => router.hasReplica(partition)),
      memories,
    );
    const shareOf = recalls.sizes.sharesOf(partitions);
    const missing: MissingPart[] = [];
    let share = 0;
    for (const [index, partition] of partitions.entries()) {
      const late = isAbsent(partition)
        ? undefined
        : this.#staleness(partition, memories.get(partition) ?? 0, request.consistency ?? this.consistency);
      const reason = !router.hasReplica(partition) ? notHeld : behind.has(partition) ? notWrittenYet : late?.reason;
      if (reason === undefined) continue;
      share += (late?.share ?? 1) * shareOf(partition);
      missing.push({
        partition,
        ...(asked === '*' ? {} : { space: asked[index]! }),
        node: map.table[partition]?.primary,
        reason,
      });
    }
    router.count('recall', { kind: 'local' });
    const found =
      here.length === 0
        ? nothingRecalled
        : await this.#recallFromEngine({ ...request, spaces: here }, partitions.length);
    const sizes = new Map(partitions.flatMap((each) => (memories.has(each) ? [[each, memories.get(each)!]] : [])));
    const answer: RecallAnswer = request.partitions === undefined ? found : { ...found, sizes };
    return missing.length === 0 ? answer : withReducedConfidence(answer, share, missing);
  }

  /**
   * How much the local replica may lack. Undefined for a primary with a lease, and for a replica that had all entries
   * of its primary a moment ago.
   */
  #staleness(
    partition: number,
    memories: number,
    consistency: Consistency,
  ): { readonly share: number; readonly reason: string } | undefined {
    const { cluster } = this.parts.router;
    if (consistency === 'any' || cluster.leads(partition)) return undefined;
    const lacking = cluster.entriesLacking?.(partition);
    if (lacking === 0) return undefined;
    return {
      share: missingShare(memories, lacking),
      reason: lacking === undefined ? notHeard : `a copy was searched that lacks the latest ${lacking} entries`,
    };
  }

  async #recallFromEngine(request: RecallRequest, partitions: number): Promise<RecallAnswer> {
    const { engine, router } = this.parts;
    const beganMs = router.nowMs();
    const answer = await engine.recall(request);
    if (request.explain !== true) return answer;
    return { ...answer, asked: [{ node: engine.nodeId, partitions, afterMs: 0, tookMs: router.nowMs() - beganMs }] };
  }

  /** Numbers of memories in the local replicas, by partition. */
  #sizes(): ReadonlyMap<number, number> {
    const { engine, router } = this.parts;
    const sizes = new Map<number, number>();
    for (const { space, memories } of engine.spaces()) {
      const partition = router.partitionOf(space);
      sizes.set(partition, (sizes.get(partition) ?? 0) + memories);
    }
    return sizes;
  }

  /**
   * Recall without a map. On a node that runs alone the answer is complete. On a node that has just restarted it
   * comes from the data at its last stop.
   */
  async #recallWithoutMap(request: RecallRequest, asked: readonly SpaceId[] | '*'): Promise<RecallAnswer> {
    const { engine, router } = this.parts;
    const route = router.chooseRoute(0, 'read', 'primary');
    const staleReason = 'staleReason' in route ? route.staleReason : undefined;
    if (staleReason === undefined) return this.#recallFromEngine(request, 1);
    const summaries = spacesWithin(engine, request).filter(({ space }) => asked === '*' || asked.includes(space));
    const spaces = asked === '*' ? summaries.map(({ space }) => space) : asked;
    const behind = await this.behind(
      spaces.map((space) => router.partitionOf(space)),
      request.timeoutMs,
    );
    for (const space of spaces) if (behind.has(router.partitionOf(space))) throw this.behindError(space);
    const answer = await readMaybeStale(
      staleReason,
      asked === '*' ? defaultSpace : (asked[0] ?? defaultSpace),
      async () => engine.recall(request),
    );
    const share = missingShare(
      summaries.reduce((sum, { memories }) => sum + memories, 0),
      undefined,
    );
    return withReducedConfidence(
      answer,
      share,
      summaries.map(({ space }) => ({ partition: router.partitionOf(space), space, reason: staleReason })),
    );
  }

  #markStale(space: SpaceId, staleReason: string | undefined, answer: RecallAnswer): RecallAnswer {
    if (staleReason === undefined) return answer;
    const { engine, router } = this.parts;
    const partition = router.partitionOf(space);
    // A replica on another node has at least the memories in its answer.
    const share = router.hasReplica(partition)
      ? missingShare(
          engine.spaces().find((summary) => summary.space === space)?.memories ?? 0,
          router.cluster.entriesLacking?.(partition),
        )
      : missingShare(answer.memories.length, undefined);
    return withReducedConfidence(answer, share, [
      {
        partition,
        space,
        node: router.cluster.map()?.table[partition]?.primary,
        reason: `${staleReason}; a copy answered, which may lack the latest memories`,
      },
    ]);
  }
}

/** The most that one request may ask for. */
const spacesPerRequest = 10_000;

const notHeld = 'the node that was asked has no copy of it';
const notHeard = 'a copy was searched that has no recent report from its primary, and may lack the latest memories';
const notWrittenYet = 'the copy that was searched does not have the writes of the session token yet';

/** The spaces that `*` stands for, as far as this node has a replica of them. */
function spacesWithin(engine: LocalEngine, { spaces, within }: RecallRequest): readonly SpaceSummary[] {
  const all = engine.spaces();
  return spaces === '*' && within !== undefined ? all.filter(({ space }) => within(space)) : all;
}

function spaceOf({ memory, others }: Conflict): SpaceId {
  return (memory ?? others[0]!).space;
}

function keyOf(conflict: Conflict): string {
  return `${spaceOf(conflict)} ${(conflict.memory ?? conflict.others[0]!).id}`;
}
