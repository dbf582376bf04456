import type { SpaceId } from '@engram/kernel';
import { UnreadTexts } from '../../core/backlog/unread-texts.js';
import type { SpaceRecord } from '../records/record-codec.js';
import { SortedNames } from './sorted-names.js';
import { SpaceState, type SpaceHost, type VectorsGone } from './space-state.js';

/** Sums over spaces. */
export interface SpaceTotals {
  readonly spaces: number;
  readonly memories: number;
  /** Bytes of the stored memories as encoded. */
  readonly bytes: number;
}

/** Which spaces a store has. No method takes longer with more spaces than its result is long. */
export interface SpaceDirectory {
  /** Of all spaces, kept up to date with every write. */
  readonly totals: SpaceTotals;
  /** The same for one partition. */
  totalsOf(partition: number): SpaceTotals;
  /** The number of memories in a space; 0 if it does not exist. */
  memoriesOf(space: SpaceId): number;
  /** The partition of a space, without hashing its name if the store has it. */
  partitionOf(space: SpaceId): number;
  /** The names of the spaces of a partition, in order. */
  spacesOf(partition: number): SpaceId[];
  /**
   * Names in order.
   *
   * @param after Begins behind this name, which need not exist. @default at the first
   * @param limit @default all
   */
  names(after?: string, limit?: number): SpaceId[];
  /** The spaces that have an ack level or a partition policy of their own, or whose recall index waits for RAM. @internal */
  special(): Iterable<SpecialSpace>;
  /** The other spaces among the first `limit` of these partitions. @internal */
  ordinary(partitions: readonly number[], limit: number): SpaceId[];
}

/** @internal */
export interface SpecialSpace {
  readonly space: SpaceId;
  readonly partition: number;
  readonly policy: SpaceRecord['policy'];
  readonly isUnindexed: boolean;
}

type Sums = { -readonly [Key in keyof SpaceTotals]: number };

interface Partition extends Sums {
  readonly names: SortedNames<SpaceId>;
}

/** The spaces of a store: by name, in the order of their names, and by partition. */
export class SpaceTable implements SpaceDirectory {
  /** The spaces without a complete index. */
  readonly unindexed = new Set<SpaceState>();
  readonly unread = new UnreadTexts();
  /** These two are as in `SpaceHost`. */
  threadsFrom = (): number => Infinity;
  onLost: SpaceHost['onLost'] = () => undefined;
  readonly #withPolicy = new Set<SpaceState>();
  readonly #states = new Map<SpaceId, SpaceState>();
  readonly #names = new SortedNames<SpaceId>();
  readonly #partitions = new Map<number, Partition>();
  readonly #totals: Sums = { spaces: 0, memories: 0, bytes: 0 };
  readonly #partitionOf: (space: SpaceId) => number;
  readonly #host: SpaceHost;

  constructor(
    partitionOf: (space: SpaceId) => number,
    onGone: VectorsGone,
    isStored: SpaceHost['isStored'] = () => false,
    read: SpaceHost['read'] = () => undefined,
  ) {
    this.#partitionOf = partitionOf;
    this.#host = {
      unread: this.unread,
      onGone,
      threadsFrom: () => this.threadsFrom(),
      onLost: (state) => this.onLost(state),
      isStored,
      read,
      unindexed: this.unindexed,
      withPolicy: this.#withPolicy,
      counted: (partition, memories, bytes) => this.#count(partition, 0, memories, bytes),
    };
  }

  get size(): number {
    return this.#states.size;
  }

  get totals(): SpaceTotals {
    return { ...this.#totals };
  }

  totalsOf(partition: number): SpaceTotals {
    const { spaces = 0, memories = 0, bytes = 0 } = this.#partitions.get(partition) ?? {};
    return { spaces, memories, bytes };
  }

  memoriesOf(space: SpaceId): number {
    return this.#states.get(space)?.memories ?? 0;
  }

  partitionOf(space: SpaceId): number {
    return this.#states.get(space)?.partition ?? this.#partitionOf(space);
  }

  spacesOf(partition: number): SpaceId[] {
    return this.#partitions.get(partition)?.names.after() ?? [];
  }

  names(after = '', limit = Infinity): SpaceId[] {
    return this.#names.after(after, limit);
  }

  *special(): Iterable<SpecialSpace> {
    for (const state of this.#withPolicy.union(this.unindexed)) {
      const { space, partition, isIndexed, isRecovering } = state;
      yield { space, partition, policy: state.record().policy, isUnindexed: !isIndexed && !isRecovering };
    }
  }

  ordinary(partitions: readonly number[], limit: number): SpaceId[] {
    const names: SpaceId[] = [];
    for (const partition of partitions) {
      if (names.length >= limit) break;
      names.push(...(this.#partitions.get(partition)?.names.after('', limit - names.length) ?? []));
    }
    return names.filter((space) => {
      const state = this.#states.get(space)!;
      return !this.#withPolicy.has(state) && !this.unindexed.has(state);
    });
  }

  has(space: SpaceId): boolean {
    return this.#states.has(space);
  }

  get(space: SpaceId): SpaceState | undefined {
    return this.#states.get(space);
  }

  /** In no particular order. */
  values(): Iterable<SpaceState> {
    return this.#states.values();
  }

  /** The state of a space, which is created if it is new. @param record What a new one begins with. */
  open(space: SpaceId, record?: SpaceRecord): SpaceState {
    const known = this.#states.get(space);
    if (known !== undefined) return known;
    const state = new SpaceState(space, this.#partitionOf(space), this.#host, record);
    this.#states.set(space, state);
    if (!this.#partitions.has(state.partition))
      this.#partitions.set(state.partition, { names: new SortedNames(), spaces: 0, memories: 0, bytes: 0 });
    for (const names of this.#listsWith(state)) names.add(space);
    this.#count(state.partition, 1, 0, 0);
    return state;
  }

  /** Drops a space and its index, if it exists. */
  delete(space: SpaceId): void {
    const state = this.#states.get(space);
    if (state === undefined) return;
    this.#count(state.partition, -1, -state.memories, -state.bytes);
    for (const names of this.#listsWith(state)) names.delete(space);
    state.release();
    this.#withPolicy.delete(state);
    this.#states.delete(space);
  }

  #listsWith({ partition }: SpaceState): SortedNames<SpaceId>[] {
    return [this.#names, this.#partitions.get(partition)!.names];
  }

  #count(partition: number, spaces: number, memories: number, bytes: number): void {
    addTo(this.#totals, spaces, memories, bytes);
    addTo(this.#partitions.get(partition)!, spaces, memories, bytes);
  }
}

function addTo(sums: Sums, spaces: number, memories: number, bytes: number): void {
  sums.spaces += spaces;
  sums.memories += memories;
  sums.bytes += bytes;
}
