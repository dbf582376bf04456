import { plusMs, type Instant } from '@engram/kernel';
import type { LogEntry } from '../entry.js';
import type { Lsn } from '../lsn.js';
import type { Position } from './epoch-history.js';
import type { PrimaryRole } from './primary-role.js';
import type { LoggedEntry } from './messages.js';
import type { Following, PartitionReplica } from './partition-replica.js';
import { readPayload } from './payload.js';
import type { Peers } from './peers.js';
import { persist, toWire, type ReplicationContext } from './context.js';
import { countsTowardQuorum, isHolder, type PartitionAssignment } from './partition-assignment.js';
import { hasHandedOver, hasTrimmedEntries, trimmedOfferId } from './provisional-primary.js';

/** One read takes a batch for each partition, but no more than this many. `batchBytes` bounds all of them together. */
const batchesPerReadMax = 64;
/** Only a recovery from a lost majority raises an epoch by this much at once. */
const recoveryEpochs = 2 ** 13;

/** A pass through the diverged entries of one partition. */
interface OfferCursor {
  /** Of the read that serves the pass, and then of its offer. */
  id: number;
  state: 'reading' | 'offered';
  at: Lsn;
  end: boolean;
  /** The original positions of the entries that were offered last. */
  offered: readonly Position[];
  epoch: number;
  /** If the offer is not answered by then, the pass starts again. */
  until: Instant;
}

/**
 * Offers diverged entries to the current primary, which may be this node, until it has them. A replica forgets a
 * diverged entry when the entry returns in the primary's log. A node that no longer holds the partition forgets it
 * when the primary reports that a quorum has it.
 *
 * All passes share one read of the log at a time, because hundreds of partitions can diverge at once.
 */
export class DivergedEntryOffers {
  readonly #shared: ReplicationContext;
  readonly #peers: Peers;
  readonly #leader: PrimaryRole;
  readonly #walks = new Map<number, OfferCursor>();
  /** The end of the primary's log that a follower without a store must reach before its next pass. */
  readonly #catchUps = new WeakMap<Following, number>();
  #readId: number | undefined;

  constructor(shared: ReplicationContext, peers: Peers, leader: PrimaryRole) {
    this.#shared = shared;
    this.#peers = peers;
    this.#leader = leader;
  }

  /** Starts a pass for each partition whose diverged entries are not being offered. */
  tick(now: Instant): void {
    for (const copy of this.#shared.replicas.values()) {
      this.#offerUncommitted(copy, now);
      if (copy.diverged.ranges.length === 0) {
        this.#walks.delete(copy.partition);
        if (hasHandedOver(copy)) this.#offerNothing(copy, this.#shared.nextId());
        continue;
      }
      copy.hadDiverged = true;
      if (hasTrimmedEntries(copy)) this.#offerNothing(copy, trimmedOfferId);
      const walk = this.#walks.get(copy.partition);
      if (walk !== undefined && (walk.state === 'reading' || walk.until > now)) continue;
      if (this.#offerTarget(copy) !== undefined && this.#hasCaughtUp(copy)) this.#queue(copy, copy.diverged.lsn!, now);
    }
    this.#readNext();
  }

  /**
   * A primary remembers only so many reappended ranges, and the readers of a log would see a repeat. So a replica without a store
   * first gets what the primary has, which tells it the entries that have returned already.
   */
  #hasCaughtUp({ hasStore, reign, following, primarySeq, durable }: PartitionReplica): boolean {
    if (hasStore || reign !== undefined) return true;
    if (following === undefined) return false;
    const end = this.#catchUps.get(following) ?? primarySeq;
    if (durable < end) this.#catchUps.set(following, end);
    else this.#catchUps.delete(following);
    return durable >= end;
  }

  /** Must be called before a later assignment is taken. The replicas that confirmed an offer may be gone after a recovery. */
  epochRises(copy: PartitionReplica, next: PartitionAssignment): void {
    const to = next.epoch;
    if (to - ((copy.entry ?? copy.offeredAway.at(-1))?.epoch ?? to) < recoveryEpochs) return;
    for (const range of copy.offeredAway) {
      const { epoch, seq: first } = range.original;
      const last = first + range.to - range.from;
      copy.diverged.removeAll(epoch, first, last);
      copy.diverged.add([range]);
      for (let seq = first; seq <= last; seq++) if (copy.hasEntry({ epoch, seq })) copy.diverged.remove({ epoch, seq });
    }
    // Until a moved replica is removed, another recovery may need them.
    if (isHolder(next, this.#shared.self.nodeId)) copy.offeredAway = [];
  }

  /** An empty offer tells a provisional primary whether its log has everything of this replica. */
  #offerNothing({ partition, entry, following }: PartitionReplica, id: number): void {
    if (entry === undefined || following?.epoch !== entry.epoch) return;
    const offer = { kind: 'offer', partition, epoch: entry.epoch, id, entries: [] } as const;
    this.#peers.send(this.#peers.get(entry.primary), offer);
  }

  logRead(id: number, entries: readonly LoggedEntry[], next: Lsn, end: boolean, now: Instant): void {
    if (id !== this.#readId) return;
    const { batchEntries } = this.#shared.options;
    const byPartition = new Map<number, LoggedEntry[]>([...this.#walks.keys()].map((partition) => [partition, []]));
    for (const logged of entries) byPartition.get(logged.entry.partition)?.push(logged);
    for (const [partition, walk] of [...this.#walks]) {
      if (walk.id !== id || (next <= walk.at && !end)) continue;
      const own = byPartition.get(partition)!.filter(({ lsn }) => lsn >= walk.at);
      walk.at = own[batchEntries]?.lsn ?? next;
      walk.end = end && own.length <= batchEntries;
      this.#offer(this.#shared.replicas.get(partition)!, walk, own.slice(0, batchEntries), now);
    }
    this.#readId = undefined;
    this.#readNext();
  }

  #offer(copy: PartitionReplica, walk: OfferCursor, entries: readonly LoggedEntry[], now: Instant): void {
    const found = this.#found(copy, entries);
    const offerTarget = this.#offerTarget(copy);
    if (offerTarget === undefined) return void this.#walks.delete(copy.partition);
    if (found.length === 0) return this.#goOn(copy, walk, now);
    if (offerTarget === 'self') {
      this.#leader.reappend(copy, found, this.#shared.self.nodeId);
      return this.#goOn(copy, walk, now);
    }
    walk.state = 'offered';
    walk.offered = found.map(({ epoch, seq }) => ({ epoch, seq }));
    walk.epoch = copy.entry!.epoch;
    walk.until = plusMs(now, this.#shared.options.heartbeatMs * 4);
    this.#peers.send(this.#peers.get(copy.entry!.primary), {
      kind: 'offer',
      partition: copy.partition,
      epoch: walk.epoch,
      id: walk.id,
      entries: found.map((entry) => ({ ...toWire(this.#shared, entry), seq: entry.seq })),
    });
  }

  /** Ends the hindmost passes only, because the others may begin after the damage. */
  logReadFailed(id: number): void {
    if (id !== this.#readId) return;
    this.#readId = undefined;
    const served = [...this.#walks].filter(([, walk]) => walk.id === id);
    const from = hindmostOf(served);
    for (const [partition, { at }] of served) if (at === from) this.#walks.delete(partition);
    this.#readNext();
  }

  /** A quorum has the offered entries. */
  offered(copy: PartitionReplica, id: number, now: Instant): void {
    const walk = this.#walks.get(copy.partition);
    if (walk?.id !== id || walk.state !== 'offered' || copy.entry?.epoch !== walk.epoch) return;
    if (!isHolder(copy.entry, this.#shared.self.nodeId) && copy.isIdle) {
      for (const { epoch, seq } of walk.offered) copy.diverged.remove({ epoch, seq });
      persist(this.#shared, copy);
    }
    this.#goOn(copy, walk, now);
    this.#readNext();
  }

  /**
   * If the assignment no longer names this node, no primary compares logs with this replica. Entries that are not
   * known to be committed are therefore offered. Entries that the log no longer holds were committed. If nothing is
   * left to offer, the replica can be removed.
   */
  #offerUncommitted(copy: PartitionReplica, now: Instant): void {
    if (copy.entry === undefined || copy.reign !== undefined || !copy.isIdle || copy.waiting.length > 0) return;
    // The replica has promised a higher epoch. A later assignment may name this node again, and the replica may then
    // count toward a quorum.
    if (copy.promisedEpoch > copy.entry.epoch) return void (copy.spareSince = undefined);
    if (isHolder(copy.entry, this.#shared.self.nodeId)) return void (copy.spareSince = undefined);
    const kept = Math.min(copy.durable, Math.max(copy.committed, (copy.logIndex.firstSeq ?? copy.durable + 1) - 1));
    if (kept === copy.durable) return this.#remove(copy, now);
    const from = { epoch: copy.lineage.epochAt(kept + 1), seq: kept + 1 };
    const to = copy.position;
    copy.following = undefined;
    copy.offeredAway = [...copy.divergeAfter(kept), ...copy.offeredAway.filter(({ from }) => from > to.seq)];
    persist(this.#shared, copy);
    this.#shared.counters.tailEntriesSetAside += to.seq - kept;
    this.#shared.effects.push({
      kind: 'entries-diverged',
      partition: copy.partition,
      entries: to.seq - kept,
      from,
      to,
      hasMoved: true,
    });
  }

  /**
   * Removes the replica after a delay. It stays while the primary is unreachable or has lost its disk, because it may
   * then be the only readable replica.
   */
  #remove(copy: PartitionReplica, now: Instant): void {
    const entry = copy.entry!;
    const hasPrimary =
      this.#offerTarget(copy) === 'peer' &&
      countsTowardQuorum(entry, entry.primary, this.#peers.get(entry.primary)!.storage!);
    if (!copy.hasData || copy.diverged.ranges.length > 0 || !hasPrimary) return void (copy.spareSince = undefined);
    copy.spareSince ??= now;
    if (now < plusMs(copy.spareSince, this.#shared.options.removeCopyMs)) return;
    copy.clear();
    copy.waiting.push({ kind: 'remove', stream: undefined, record: persist(this.#shared, copy) });
    this.#shared.counters.copiesRemoved++;
  }

  /** Returns where to offer the entries, or undefined if the primary is not ready. */
  #offerTarget(copy: PartitionReplica): 'self' | 'peer' | undefined {
    const { entry } = copy;
    if (entry === undefined) return undefined;
    if (entry.primary === this.#shared.self.nodeId) return copy.reign?.open === true ? 'self' : undefined;
    return this.#peers.get(entry.primary)?.storage === undefined ? undefined : 'peer';
  }

  #goOn(copy: PartitionReplica, walk: OfferCursor, now: Instant): void {
    // At the end of the log, some offered entries may still be on their way back. The next pass offers those that did
    // not return.
    if (!walk.end) return this.#queue(copy, walk.at, now);
    walk.state = 'offered';
    walk.offered = [];
    walk.until = plusMs(now, this.#shared.options.heartbeatMs);
  }

  #queue({ partition }: PartitionReplica, at: Lsn, now: Instant): void {
    this.#walks.set(partition, { id: -1, state: 'reading', at, end: false, offered: [], epoch: 0, until: now });
  }

  /** Reads for all passes that wait, from the position of the hindmost. The others join it when it has reached them. */
  #readNext(): void {
    if (this.#readId !== undefined || this.#walks.size === 0) return;
    const waiting = [...this.#walks].filter(([, { state }]) => state === 'reading');
    if (waiting.length === 0) return;
    const { options } = this.#shared;
    const id = (this.#readId = this.#shared.nextId());
    for (const [, walk] of waiting) walk.id = id;
    this.#shared.effects.push({
      kind: 'read-log',
      id,
      from: hindmostOf(waiting),
      partitions: waiting.map(([partition]) => partition),
      entriesMax: options.batchEntries * Math.min(waiting.length, batchesPerReadMax),
      bytesMax: options.batchBytes,
    });
  }

  /** Returns the diverged operations among the entries, at their original positions. */
  #found(copy: PartitionReplica, entries: readonly LoggedEntry[]): readonly LogEntry[] {
    const found: LogEntry[] = [];
    for (const { entry } of entries) {
      const original = copy.diverged.originalOf(entry);
      if (original === undefined) continue;
      const payload = readPayload(entry.payload);
      // The opening entry of an old epoch has no operation, so it is not offered.
      if (payload.kind === 'epoch-open') copy.diverged.remove(original);
      else if (copy.isRescued?.(payload, copy.diverged.rangeOf(entry)!) === false) copy.diverged.remove(original);
      else found.push({ ...entry, ...original, payload: payload.operation });
    }
    return found;
  }
}

function hindmostOf(walks: readonly (readonly [partition: number, walk: OfferCursor])[]): Lsn {
  return walks.reduce((least, [, { at }]) => Math.min(least, at), Infinity) as Lsn;
}
