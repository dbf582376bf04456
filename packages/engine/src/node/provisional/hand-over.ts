import type { Primaries } from '@engram/cluster/internal/node';
import { after, EngramError, type Clock, type SpaceId } from '@engram/kernel';
import { spaceOfOperation } from '@engram/memory/internal/node';
import type { MemoryStore } from '@engram/memory';
import type { AckLevel, EngineLog } from '../engine/engine-types.js';
import type { ProvisionalOperation, ProvisionalWrites } from '../engine/provisional-writes.js';
import { encodeChunk } from '../engine/snapshot-chunk.js';
import type { ProvisionalCluster } from './provisional-cluster.js';
import { UnloggedStores } from './unlogged-stores.js';
import { WriteAges } from './write-ages.js';

export interface HandOverParts {
  readonly store: MemoryStore;
  readonly writes: ProvisionalWrites;
  readonly partitionOf: (space: SpaceId) => number;
  readonly primaries: Primaries;
  readonly defaultLevel: () => AckLevel;
  readonly wallClockMs: () => number;
  readonly clock: Clock;
  readonly log: EngineLog | undefined;
}

/** How long after a write, or after the last attempt, writes are handed over. */
const handOverAfterMs = 1_000;
/** Operations of one partition that are handed over together, and about how many bytes they have. */
const operationsAtOnce = 256;
const bytesAtOnce = 2 ** 20;

/** Brings provisional writes to their primaries, in rounds. */
export class HandOver {
  readonly ages: WriteAges;
  readonly unlogged = new UnloggedStores();
  readonly #parts: HandOverParts;
  readonly #cluster: () => ProvisionalCluster | undefined;
  /** Cancels the next round. Undefined while none is planned. */
  #cancelRound: (() => void) | undefined;
  #round: Promise<void> | undefined;
  #isClosed = false;

  constructor(parts: HandOverParts, cluster: () => ProvisionalCluster | undefined) {
    this.#parts = parts;
    this.#cluster = cluster;
    this.ages = new WriteAges(parts.clock, parts.wallClockMs);
  }

  /** Begins a round without the usual pause. */
  hurry(): void {
    this.#cancelRound?.();
    this.#cancelRound = undefined;
    this.planRound(0);
  }

  /** Ends the round in progress after its present step. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelRound?.();
    await this.#round;
  }

  /** A node without a replica must write in the generation that it has heard of, or the primary would drop the write. */
  followDeletions(space: SpaceId, generation: number): void {
    const { store } = this.#parts;
    if (generation > store.generationOf(space)) store.merge([{ kind: 'delete-space', space, generation, atMs: 0 }]);
  }

  /** Only while writes wait, so that a node without any is not woken for them. */
  planRound(inMs = handOverAfterMs): void {
    const { writes, clock } = this.#parts;
    if (this.#isClosed || this.#cancelRound || this.#round || writes.count === 0) return;
    this.#cancelRound = after(clock, inMs, () => {
      this.#cancelRound = undefined;
      this.#round = this.#handOver().finally(() => {
        this.#round = undefined;
        this.planRound();
      });
    });
  }

  async #handOver(): Promise<void> {
    const { writes, partitionOf, primaries, log } = this.#parts;
    const refused = new Set<number>();
    let adopted = 0;
    while (!this.#isClosed) {
      const next = this.#nextOf((partition) => !refused.has(partition) && this.#mayHandOver(partition));
      if (next.length === 0) break;
      const partition = partitionOf(spaceOfOperation(next[0]!));
      try {
        await primaries.append(partition, encodeChunk(await this.#afterDeletions(partition, next)));
        await this.#dropMemories(partition, next);
        await this.remove(next);
        await this.#dropSpaces(next.map(spaceOfOperation));
        adopted += next.length;
      } catch (error) {
        // Tried again in the next round. Other partitions may have a primary that answers.
        refused.add(partition);
        log?.info({ partition, err: error }, 'provisional writes could not be handed to their primary yet');
      }
    }
    if (adopted > 0) log?.info({ adopted, left: writes.count }, 'provisional writes are replicated now');
  }

  /** Moves the writes that are younger than a deletion of their space into its new generation. The primary would drop them. */
  async #afterDeletions(
    partition: number,
    operations: readonly ProvisionalOperation[],
  ): Promise<readonly ProvisionalOperation[]> {
    const { store, writes } = this.#parts;
    const deletions = await this.#cluster()?.deletionsOf(partition, [...new Set(operations.map(spaceOfOperation))]);
    const moved = operations.map((operation) => {
      const space = spaceOfOperation(operation);
      const { generation = 0, ageMs = 0 } = deletions?.get(space) ?? {};
      const isLater = generation > (operation.generation ?? 0) && this.ages.of(operation) < ageMs;
      if (!isLater || !writes.includes(operation)) return operation;
      // The local copy must be gone first, because a forget of it would belong to the old generation.
      if (!this.#cluster()!.hasReplica(partition)) this.followDeletions(space, generation);
      if (store.generationOf(space) < generation)
        throw new EngramError('unavailable', `This replica has not applied the deletion of space ${space} yet.`);
      return { ...operation, generation };
    });
    if (moved.some((operation, at) => operation !== operations[at])) await store.flush();
    return moved;
  }

  remove(operations: readonly ProvisionalOperation[]): Promise<void> {
    const { writes } = this.#parts;
    for (const operation of operations.filter((each) => writes.includes(each))) {
      this.ages.delete(operation);
      this.unlogged.delete(operation);
    }
    return writes.replicated(operations);
  }

  #mayHandOver(partition: number): boolean {
    const { primaries, defaultLevel } = this.#parts;
    return primaries.canReach(partition) && this.#cluster()?.leadsInVain(partition, defaultLevel()) !== true;
  }

  /** A node without a replica would never hear that these memories are forgotten, so it must not keep them. */
  async #dropMemories(partition: number, operations: readonly ProvisionalOperation[]): Promise<void> {
    const { store } = this.#parts;
    if (this.#cluster()?.keeps(partition) !== false) return;
    for (const operation of operations)
      if (operation.kind === 'store') store.withdraw(operation.memory.space, operation.memory.id);
    await store.flush();
  }

  /** Removes the spaces that were in the store only for writes that wait no more. */
  async #dropSpaces(spaces: readonly SpaceId[]): Promise<void> {
    const { store, writes, partitionOf } = this.#parts;
    for (const space of new Set(spaces))
      if (!writes.has(space) && this.#cluster()?.keeps(partitionOf(space)) === false) await store.removeSpace(space);
  }

  /** The oldest operations of one partition. */
  #nextOf(isPossible: (partition: number) => boolean): readonly ProvisionalOperation[] {
    const { writes, partitionOf } = this.#parts;
    let chosen: number | undefined;
    return writes.first(operationsAtOnce, bytesAtOnce, (space) => {
      const partition = partitionOf(space);
      if (chosen === undefined && isPossible(partition)) chosen = partition;
      return partition === chosen;
    });
  }
}
