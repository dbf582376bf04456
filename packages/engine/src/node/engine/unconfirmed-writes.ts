/**
 * Keeps a write from readers until it has reached its ack level. The store applies an entry as soon as it is on the local disk,
 * so each id that such an entry changes is held in the store until then.
 *
 * The log does not record levels. Only the primary that took a write knows its level, and only for as long as its epoch lasts.
 * Everywhere else the write is *in doubt*: it may have been acknowledged, and is shown once a quorum is known to have it.
 */
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { TextMap } from '@engram/kernel/internal/text-map';
import type { HeldMemories, LoggedOperation, Operation, Position, SpacePolicy } from '@engram/memory';
import { inGeneration, isKeyed, slotOf, spaceOfOperation } from '@engram/memory/internal/node';
import type { ReplicaProgress } from '@engram/replication/core';
import { ackLevels } from '@engram/replication/internal/core';
import { versionIn, withImpliedForgets } from '../keyed/keyed-writes.js';
import { idOf, type PendingEntry } from './confirmed-snapshot.js';
import type { AckLevel } from './engine-types.js';

/** What a snapshot must know of an entry. */
interface AppliedWrite extends Pick<PendingEntry, 'operation' | 'earlierPolicy' | 'mayDelete'> {
  /** Its position when it was applied. */
  readonly origin: Position;
}

/** An entry that is applied, and not known to have reached its level. */
export interface UnconfirmedWrite extends AppliedWrite {
  readonly lsn: number;
  position: Position;
  /** Undefined unless this process took the write. */
  level: AckLevel | undefined;
  /** Undefined if it stands for entries of any space of the partition. */
  readonly space: SpaceId | undefined;
  /** Undefined if its effect cannot be hidden, so that its space cannot be read. */
  readonly target: Target | undefined;
  /** Whether it changes nothing that readers of memories see, so that they need not wait for it. */
  readonly isUnseen: boolean;
  readonly bytes: number;
  /** Whether its position in the log and the state of its id before it are known. */
  isTraced: boolean;
  isOver: boolean;
}

interface Target {
  readonly space: SpaceId;
  readonly id: MemoryId;
  readonly operation: Operation;
}

interface PartitionWrites {
  /** In log order. */
  writes: UnconfirmedWrite[];
  bytes: number;
  /** The progress at which they were last examined. Undefined if they have changed since. */
  examinedAt: ReplicaProgress | undefined;
  /** Those in doubt at that time. */
  doubts: UnconfirmedWrite[];
  /** The one without a space. */
  unhidden: UnconfirmedWrite | undefined;
  /** The entries that it stands for, without their texts. Only the last of each kind on an id is kept. */
  readonly overflow: Map<string, AppliedWrite>;
}

export interface UnconfirmedWritesParts {
  readonly held: HeldMemories;
  readonly generationOf: (space: SpaceId) => number;
  /** See `MemoryStore.latestVersion`. @default no key has a version */
  readonly latestVersion?: (space: SpaceId, keyed: MemoryId) => MemoryId | undefined;
  /** The policy that a space has in the store. @default unknown */
  readonly policyOf?: (space: SpaceId) => SpacePolicy | undefined;
  readonly partitionOf: (space: SpaceId) => number;
  readonly progress: (partition: number) => ReplicaProgress | undefined;
  /** Above this weight, a partition refuses further writes that would wait. @default 32 MiB */
  readonly partitionBytesMax?: number;
  /** Above this weight of all partitions, further entries are not hidden one by one. @default 96 MiB */
  readonly bytesMax?: number;
}

const none: readonly UnconfirmedWrite[] = [];
const noVersion = (): undefined => undefined;

export class UnconfirmedWrites {
  readonly #parts: UnconfirmedWritesParts;
  readonly #levels = new WeakMap<Operation, AckLevel>();
  readonly #partitions = new Map<number, PartitionWrites>();
  /** By the id alone, because building a key with the space would cost more than the rest of a write here. */
  readonly #byId = new TextMap<MemoryId, readonly UnconfirmedWrite[]>();
  #bytes = 0;

  constructor(parts: UnconfirmedWritesParts) {
    this.#parts = parts;
  }

  /** If so, readers see all that the store has. */
  get isEmpty(): boolean {
    return this.#partitions.size === 0;
  }

  /**
   * Notes the level of writes of one partition that this node is about to append.
   *
   * @throws EngramError `overloaded` if they would wait behind too many others
   */
  sending(writes: readonly { readonly space: SpaceId; readonly operation: Operation }[], level: AckLevel): void {
    if (!this.isEmpty) this.#checkRoom(this.#parts.partitionOf(writes[0]!.space), level);
    // A hidden version holds up its key, so it does not wait for more than a quorum.
    for (const { operation } of writes) this.#levels.set(operation, versionIn(operation) ? 'quorum' : level);
  }

  #checkRoom(partition: number, level: AckLevel): void {
    const { partitionBytesMax = 32 * 2 ** 20 } = this.#parts;
    if (level === 'local' || (this.#partitions.get(partition)?.bytes ?? 0) < partitionBytesMax) return;
    const { bytes = 0, writes = none } = this.#examined(partition) ?? {};
    if (bytes < partitionBytesMax || ackLevels.indexOf(level) < ackLevels.indexOf(writes[0]!.level ?? 'quorum')) return;
    throw new EngramError('overloaded', 'Too many writes of this space have not reached their ack level.', {
      hint: 'Nothing was stored. `engram status` shows which replicas are missing or behind.',
      details: { partition },
    });
  }

  /** Holds what entries are about to change, lets `apply` hand them to the store, and shows those that have reached their level. */
  applying(entries: readonly LoggedOperation[], apply: () => void): void {
    const confirmed: LoggedOperation[] = [];
    // The store gets the entries afterwards, so it does not have their policies yet.
    let policies: Map<SpaceId, SpacePolicy> | undefined;
    let [last, progress]: [number, ReplicaProgress | undefined] = [-1, undefined];
    for (const entry of withImpliedForgets(entries, this.#parts.latestVersion ?? noVersion, this.#shareLevel)) {
      const { partition, operation } = entry;
      if (operation === undefined) continue;
      if (partition !== last) {
        [last, progress] = [partition, this.#parts.progress(partition)];
        this.#examined(partition, progress);
      }
      const level = this.#levels.get(operation);
      let earlierPolicy: SpacePolicy | undefined;
      if (operation.kind === 'set-space-policy') {
        earlierPolicy = policies?.get(operation.space) ?? this.#parts.policyOf?.(operation.space);
        (policies ??= new Map()).set(operation.space, operation.policy);
      }
      if (progress && hasReached(entry, level, progress)) confirmed.push(entry);
      else this.#add(entry, operation, level, earlierPolicy, false);
    }
    apply();
    if (this.#byId.size > 0) for (const { operation, lsn } of confirmed) this.show(operation!, lsn);
  }

  readonly #shareLevel = (implied: Operation, by: Operation): void => {
    const level = this.#levels.get(by);
    if (level !== undefined) this.#levels.set(implied, level);
  };

  /** Hides an entry that was applied before this process started. What it has replaced is unknown. */
  restore(entry: LoggedOperation): void {
    if (entry.operation !== undefined) this.#add(entry, entry.operation, undefined, undefined, true);
  }

  /** Shows an operation that is applied. Earlier ones that it makes irrelevant are no longer waited for. */
  show(operation: Operation, lsn = Infinity): void {
    const target = targetOf(operation);
    if (target && this.#show(target, lsn)) this.#changed(this.#parts.partitionOf(target.space));
  }

  #changed(partition: number): void {
    const ofPartition = this.#partitions.get(partition);
    if (ofPartition) ofPartition.examinedAt = undefined;
  }

  /** Returns whether the target had unconfirmed writes. */
  #show(target: Target, lsn: number): boolean {
    const writes = this.#writesOf(target);
    if (writes.length === 0) return false;
    const { space, id, operation } = target;
    const isForget = operation.kind === 'forget';
    for (const write of writes)
      if (isForget || write.lsn === lsn || (write.lsn < lsn && write.target!.operation.kind !== 'forget'))
        write.isOver = true;
    const ofId = this.#byId.get(id)!;
    if (ofId.every(isOver)) this.#byId.delete(id);
    else
      this.#byId.set(
        id,
        ofId.filter((write) => !write.isOver),
      );
    // The holds of a space end when it is deleted.
    if ((operation.generation ?? 0) < this.#parts.generationOf(space)) return true;
    if (writes.every(isOver)) this.#parts.held.release(space, id);
    else if ('memory' in operation) this.#parts.held.show(operation.memory);
    return true;
  }

  /** The writes to the same id, in the same generation of the same space. */
  #writesOf(of: Target): readonly UnconfirmedWrite[] {
    const writes = this.#byId.get(of.id);
    if (writes === undefined) return none;
    if (writes.length === 1 && writes[0]!.target === of) return writes;
    const [space, generation] = [of.space, of.operation.generation ?? 0];
    return writes.filter(({ target }) => target!.space === space && (target!.operation.generation ?? 0) === generation);
  }

  /** Shows the writes that have reached their level by now. Without a space, those of all spaces. */
  refresh(space?: SpaceId): void {
    if (this.isEmpty) return;
    if (space !== undefined) this.#examined(this.#parts.partitionOf(space));
    else for (const partition of this.#partitions.keys()) this.#examined(partition);
  }

  /** Whether the store has something under an id that readers do not see yet. */
  hides(space: SpaceId, id: MemoryId): boolean {
    if (this.isEmpty) return false;
    this.refresh(space);
    return this.#parts.held.differs(space, id);
  }

  /** Whether what the store has under an id has reached its level. */
  isConfirmed(space: SpaceId, id: MemoryId): boolean {
    return !this.hides(space, id) && this.doubts(space, id).length === 0;
  }

  /** Whether a put of the space is not confirmed, and a later write of its key has taken it out of the store. */
  hidesReplacedPuts(space: SpaceId): boolean {
    const { partitionOf, latestVersion = noVersion } = this.#parts;
    for (const { operation } of this.pendingIn(partitionOf(space))) {
      const version = operation.kind === 'store' && operation.memory.space === space ? versionIn(operation) : undefined;
      if (version !== undefined && version !== latestVersion(space, version)) return true;
    }
    return false;
  }

  /** The writes to a space, or to one id, that are hidden although they may have been acknowledged. */
  doubts(space: SpaceId, id?: MemoryId): readonly UnconfirmedWrite[] {
    const doubts = this.doubtsIn(this.isEmpty ? -1 : this.#parts.partitionOf(space));
    if (doubts.length === 0) return none;
    if (id !== undefined && isKeyed(id))
      return doubts.filter(
        ({ space: of = space, target }) => of === space && (!target || target.id.startsWith(slotOf(id))),
      );
    const matters = id === undefined || this.#parts.held.differs(space, id);
    return doubts.filter(
      ({ space: of = space, target }) => of === space && (!target || (matters && (id ?? target.id) === target.id)),
    );
  }

  /** The same for a whole partition. */
  doubtsIn(partition: number): readonly UnconfirmedWrite[] {
    return this.#examined(partition)?.doubts ?? none;
  }

  /** The entries of a partition that a snapshot must leave out, unless it covers them. In the order in which they were applied. */
  *pendingIn(partition: number): Iterable<PendingEntry> {
    const { writes = none, overflow } = this.#examined(partition) ?? {};
    const progress = this.#parts.progress(partition);
    for (const write of writes) {
      if (write.space === undefined) continue;
      const isTraced = write.isTraced && progress?.has(write.origin) === true;
      yield { ...write, seq: placeOf(write, write.isTraced, progress), isTraced, isHeld: write.target !== undefined };
    }
    for (const write of overflow?.values() ?? [])
      yield { ...write, seq: placeOf(write, false, progress), isTraced: false, isHeld: false };
  }

  /** By partition, the first entry of the log that is not confirmed. */
  firstLsns(): readonly (readonly [partition: number, lsn: number])[] {
    this.refresh();
    return [...this.#partitions].map(([partition, { writes }]) => [partition, writes[0]!.lsn]);
  }

  /** @param isRestored Whether the store has applied the entry already. */
  #add(
    entry: LoggedOperation,
    operation: Operation,
    level: AckLevel | undefined,
    earlierPolicy: SpacePolicy | undefined,
    isRestored: boolean,
  ): void {
    const { partition, lsn, epoch, seq } = entry;
    const { held, bytesMax = 96 * 2 ** 20 } = this.#parts;
    const [space, generation] = [spaceOfOperation(operation), operation.generation ?? 0];
    const present = this.#parts.generationOf(space);
    // The store drops an operation of a deleted space.
    if (generation < present) return;
    const mayDelete = generation > present || (isRestored && operation.kind === 'delete-space');
    // Readers of memories do not see a policy.
    const isUnseen = operation.kind === 'set-space-policy' && !mayDelete;
    const hasRoom = this.#bytes < bytesMax;
    const target = hasRoom && generation === present ? targetOf(operation) : undefined;
    if (target && isRestored) held.hide(space, target.id);
    else if (target && !held.hold(space, target.id)) return;
    const ofPartition: PartitionWrites = this.#partitions.get(partition) ?? {
      writes: [],
      bytes: 0,
      examinedAt: undefined,
      doubts: [],
      unhidden: undefined,
      overflow: new Map(),
    };
    this.#partitions.set(partition, ofPartition);
    const position = { epoch, seq };
    if (!hasRoom) {
      const applied = { operation: withoutText(operation), origin: position, mayDelete };
      ofPartition.overflow.set(`${operation.kind} ${space} ${idOf(operation)}`, applied);
      if (ofPartition.unhidden) return void (ofPartition.unhidden.position = position);
    }
    const bytes = weightOf(operation);
    const write = {
      lsn,
      position,
      origin: position,
      operation,
      earlierPolicy: mayDelete ? undefined : earlierPolicy,
      mayDelete,
      isUnseen: isUnseen && hasRoom,
      level: target && level,
      space: hasRoom ? space : undefined,
      target,
      bytes,
      isTraced: !isRestored,
      isOver: false,
    };
    ofPartition.writes.push(write);
    if (isInDoubt(write)) ofPartition.doubts.push(write);
    ofPartition.bytes += bytes;
    this.#bytes += bytes;
    if (!hasRoom) ofPartition.unhidden = write;
    if (target) this.#byId.set(target.id, this.#byId.get(target.id)?.concat(write) ?? [write]);
  }

  /** Brings a partition up to date. That costs nothing unless it has unconfirmed writes and has made progress. */
  #examined(partition: number, known?: ReplicaProgress): PartitionWrites | undefined {
    const ofPartition = this.#partitions.get(partition);
    const progress = ofPartition && (known ?? this.#parts.progress(partition));
    if (!ofPartition || !progress) return ofPartition;
    if (ofPartition.examinedAt && isSameProgress(ofPartition.examinedAt, progress)) return ofPartition;
    const { position, primaryIn, hasDiverged } = progress;
    for (const write of ofPartition.writes) {
      if (write.isOver) continue;
      if (write.position.epoch !== primaryIn) write.level = undefined;
      // An entry that had diverged is in the log again, somewhere before its end.
      if (!hasDiverged && !progress.has(write.position)) [write.position, write.isTraced] = [position, false];
      if (!hasReached(write.position, write.level, progress) || (hasDiverged && !write.space)) continue;
      write.isOver = true;
      if (write.target) this.#show(write.target, write.lsn);
      if (write !== ofPartition.unhidden) continue;
      ofPartition.unhidden = undefined;
      ofPartition.overflow.clear();
    }
    if (ofPartition.writes.every(isOver)) {
      this.#bytes -= ofPartition.bytes;
      this.#partitions.delete(partition);
      return undefined;
    }
    const writes = ofPartition.writes.filter((write) => !write.isOver);
    const bytes = writes.reduce((sum, write) => sum + write.bytes, 0);
    this.#bytes += bytes - ofPartition.bytes;
    ofPartition.writes = writes;
    ofPartition.bytes = bytes;
    ofPartition.examinedAt = progress;
    ofPartition.doubts = writes.filter(isInDoubt);
    return ofPartition;
  }
}

const isOver = (write: UnconfirmedWrite): boolean => write.isOver;
const isInDoubt = (write: UnconfirmedWrite): boolean => write.level === undefined && !write.isUnseen;

/**
 * See `PendingEntry.seq`. The receiver of a snapshot cannot await an entry that is not in the log. If such a put has replaced
 * an unknown version, it must stay in the snapshot, or its key would have no value.
 */
function placeOf(
  { origin, operation }: AppliedWrite,
  isTraced: boolean,
  progress: ReplicaProgress | undefined,
): number | undefined {
  const seq = progress?.seqOf(origin);
  return seq === Infinity && !isTraced && operation.kind === 'store' && versionIn(operation) ? undefined : seq;
}

/** Whether no write can have reached its level between the two. */
function isSameProgress(a: ReplicaProgress, b: ReplicaProgress): boolean {
  return (
    a.position.epoch === b.position.epoch &&
    a.primaryIn === b.primaryIn &&
    a.hasDiverged === b.hasDiverged &&
    a.reached.replica === b.reached.replica &&
    a.reached.quorum === b.reached.quorum &&
    a.reached.all === b.reached.all
  );
}

function hasReached(position: Position, level: AckLevel | undefined, progress: ReplicaProgress): boolean {
  if (level === 'local') return true;
  const needed = level !== undefined && position.epoch === progress.primaryIn ? level : 'quorum';
  return position.seq <= progress.reached[needed] && progress.has(position);
}

function targetOf(operation: Operation): Target | undefined {
  if (operation.kind === 'forget') return { space: operation.space, id: operation.id, operation };
  return 'memory' in operation ? { space: operation.memory.space, id: operation.memory.id, operation } : undefined;
}

function withoutText(operation: Operation): Operation {
  if (operation.kind !== 'store') return operation;
  const { space, id } = operation.memory;
  const memory = { space, id, content: '', tags: [], confidence: 0, whenMs: 0, storedAtMs: 0 };
  return inGeneration({ kind: 'store', memory }, operation.generation ?? 0);
}

/** About the bytes of RAM that a write takes while it waits. */
function weightOf(operation: Operation): number {
  if (!('memory' in operation)) return 1_024;
  const { content, embedding } = operation.memory;
  return 512 + content.length + (embedding?.byteLength ?? 0);
}
