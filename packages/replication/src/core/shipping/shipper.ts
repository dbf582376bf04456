import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { assert, hlcZero, sometimes } from '@engram/kernel/internal/core';
import type { LogEntry } from '../entry.js';
import { lsn } from '../lsn.js';
import { encodeMessage } from './codec.js';
import { SnapshotHolds } from './snapshot-holds.js';
import { endComparison } from './entry-comparison.js';
import { EpochHistory, type Position } from './epoch-history.js';
import { weightOf } from './log-writer.js';
import type { LoggedEntry } from './messages.js';
import type { PartitionReplica } from './partition-replica.js';
import { epochOpenPayload } from './payload.js';
import type { CatchUpCursor, Peer, Peers } from './peers.js';
import type { ReplicaCursor } from './primary-state.js';
import { ReappendedEntries } from './diverged-entries.js';
import { toWire, type ReplicationContext } from './context.js';
import type { EntryGroup, SnapshotResume } from './wire.js';

/** Consecutive entries of one partition in a message. */
interface BatchGroup extends Omit<EntryGroup, 'firstSeq' | 'entries'> {
  readonly cursor: ReplicaCursor;
  readonly durable: number;
  readonly entries: LogEntry[];
  bytes: number;
}

/** A message that is being assembled. */
interface Batch {
  readonly groups: BatchGroup[];
  entries: number;
  bytes: number;
}

/**
 * Sends each peer the entries that its replicas lack, from the cheapest source. Recent entries come from memory.
 * Older ones come from the log, in one pass for all partitions that need it. If the log does not reach back far
 * enough, the replica gets a snapshot. The entries in flight to a peer are limited, so a peer that does not
 * acknowledge gets no more.
 */
export class Shipper {
  readonly #shared: ReplicationContext;
  readonly #peers: Peers;
  /** When the next snapshot chunk may be sent. The configured rate applies to all peers together. */
  #snapshotsFreeAt: Instant = 0 as Instant;
  /** The last message with entries. Peers that keep up get the same one, which is then encoded once. */
  #shipped: { readonly groups: readonly BatchGroup[]; readonly bytes: Uint8Array } | undefined;
  /** The replicas that get a snapshot when they attach next, even if the log has their entries. */
  readonly #prefersSnapshot = new WeakSet<ReplicaCursor>();
  /** @internal */
  readonly holds: SnapshotHolds;

  constructor(shared: ReplicationContext, peers: Peers) {
    this.#shared = shared;
    this.holds = new SnapshotHolds(shared.replicas);
    this.#peers = peers;
  }

  /** The replica has attached and has the primary's log up to `seq`. */
  attached(
    peer: Peer,
    copy: PartitionReplica,
    cursor: ReplicaCursor,
    seq: number,
    resume: SnapshotResume | undefined,
  ): void {
    this.#forget(peer, cursor);
    if (cursor.sent > seq) this.#shared.counters.entriesResent += cursor.sent - seq;
    cursor.acked = seq;
    cursor.sent = seq;
    if (cursor.target === Infinity) cursor.target = copy.durable;
    if (peer.snapshot?.partition === copy.partition) this.#endSnapshot(peer);
    const isPreferred = this.#prefersSnapshot.delete(cursor) && seq < copy.committed;
    const canResume =
      resume !== undefined &&
      resume.cursor !== '' &&
      copy.lineage.has(resume.at) &&
      resume.at.seq <= copy.durable &&
      resume.at.seq >= (cursor.needsSnapshot ? seq : seq + 1);
    // A search of the log that finds nothing would begin the snapshot anew.
    this.#route(peer, copy, cursor, isPreferred || (canResume && copy.logIndex.floor(seq + 1) === undefined));
    if (cursor.mode === 'snapshot' && canResume) this.#beginSnapshot(peer, copy, resume);
  }

  preferSnapshots(node: NodeId): void {
    for (const { reign, committed } of this.#shared.replicas.values()) {
      const cursor = reign?.cursors.get(node);
      if (cursor !== undefined && cursor.mode !== 'snapshot' && cursor.acked < committed)
        this.#prefersSnapshot.add(cursor);
    }
  }

  /** The log has new entries for the replica. */
  advanced(peer: Peer, cursor: ReplicaCursor): void {
    if (cursor.mode === 'live') peer.ready.add(cursor.partition);
  }

  acked(peer: Peer, cursor: ReplicaCursor, seq: number): void {
    cursor.acked = Math.max(cursor.acked, seq);
    cursor.sent = Math.max(cursor.sent, cursor.acked);
    if (cursor.mode !== 'snapshot') this.holds.acked(peer.node, cursor.partition, cursor.acked);
    while (cursor.inFlight.length > 0 && cursor.inFlight[0]!.lastSeq <= cursor.acked) {
      const { entries, bytes } = cursor.inFlight.shift()!;
      peer.inFlightEntries -= entries;
      peer.inFlightBytes -= bytes;
    }
  }

  /** Sends nothing to the replica until it attaches again. */
  halt(peer: Peer, cursor: ReplicaCursor): void {
    this.#forget(peer, cursor);
    cursor.mode = 'halted';
    if (peer.snapshot?.partition === cursor.partition) this.#endSnapshot(peer);
  }

  /** The stream to the peer has closed. The messages in flight are lost. */
  lost(peer: Peer): void {
    this.holds.lost(peer.node);
    for (const { reign } of this.#shared.replicas.values()) {
      const cursor = reign?.cursors.get(peer.node);
      if (cursor === undefined) continue;
      this.#forget(peer, cursor);
      cursor.mode = 'detached';
    }
    if (peer.snapshot !== undefined) this.#endSnapshot(peer);
    peer.pass = undefined;
    assert(peer.inFlightEntries === 0 && peer.inFlightBytes === 0, 'a lost stream leaves nothing in the window', {
      entries: peer.inFlightEntries,
    });
  }

  /** This node is no longer the primary of the partition. Cancels everything that is planned for its replicas. */
  dropped(copy: PartitionReplica): void {
    for (const cursor of copy.reign?.cursors.values() ?? []) {
      const peer = this.#peers.get(cursor.node);
      if (peer === undefined) continue;
      this.#forget(peer, cursor);
      if (peer.snapshot?.partition === copy.partition) this.#endSnapshot(peer);
    }
  }

  /** Sends as much as the window of the peer allows. */
  pump(peer: Peer, now: Instant): void {
    if (peer.storage === undefined) return;
    while (this.#windowOpen(peer) && (peer.ready.size > 0 || peer.pass !== undefined)) {
      const batch: Batch = { groups: [], entries: 0, bytes: 0 };
      this.#takeRecent(peer, batch);
      this.#takeLogged(peer, batch);
      if (batch.entries === 0) break;
      this.#ship(peer, batch);
    }
    if (peer.logging.size > 0) this.#read(peer);
    if (peer.snapshots.size > 0 && peer.snapshot === undefined) this.#nextSnapshot(peer);
    if (peer.snapshot?.state === 'throttled' && peer.snapshot.sendAt <= now) this.#sendChunk(peer, peer.snapshot);
  }

  /** Stores the result of a log read if it belongs to the current pass of this peer. */
  logRead(peer: Peer, id: number, entries: readonly LoggedEntry[], next: CatchUpCursor['at'], end: boolean): void {
    const { pass } = peer;
    if (pass?.id !== id) return;
    peer.pass = { ...pass, id: undefined, at: next, end, buffer: entries, taken: 0 };
  }

  /** The log is damaged, but the store is not. Partitions that were served from the log get a snapshot instead. */
  logReadFailed(peer: Peer, id: number, reason: string): void {
    if (peer.pass?.id !== id) return;
    peer.pass = undefined;
    const partitions = [...peer.logging];
    peer.logging.clear();
    for (const partition of partitions) {
      const cursor = this.#cursor(peer, partition);
      if (cursor === undefined) continue;
      cursor.mode = 'snapshot';
      peer.snapshots.add(partition);
    }
    this.#shared.effects.push({ kind: 'log-unreadable', peer: peer.node, partitions: partitions.length, reason });
  }

  snapshotRead(peer: Peer, id: number, bytes: Uint8Array, next: string, now: Instant): void {
    const snapshot = peer.snapshot;
    if (snapshot?.id !== id || snapshot.state !== 'reading') return;
    snapshot.chunk = { bytes, next };
    snapshot.state = 'throttled';
    snapshot.sendAt = this.#snapshotsFreeAt > now ? this.#snapshotsFreeAt : now;
    this.#snapshotsFreeAt = plusMs(
      snapshot.sendAt,
      (bytes.length * 1_000) / this.#shared.options.snapshotBytesPerSecond,
    );
  }

  snapshotFailed(peer: Peer, id: number): void {
    if (peer.snapshot?.id !== id) return;
    const cursor = this.#cursor(peer, peer.snapshot.partition);
    if (cursor !== undefined) this.halt(peer, cursor);
  }

  snapshotAcked(
    peer: Peer,
    partition: number,
    epoch: number,
    cursor: string,
    outcome: 'ok' | 'corrupt' | 'unexpected',
  ): void {
    const snapshot = peer.snapshot;
    if (snapshot?.partition !== partition || snapshot.epoch !== epoch) return;
    if (outcome === 'unexpected') {
      // The replica attaches again at the next heartbeat and reports its position.
      const replica = this.#cursor(peer, partition);
      return replica === undefined ? this.#endSnapshot(peer) : this.halt(peer, replica);
    }
    if (snapshot.state !== 'unacknowledged') return;
    const { bytes, next } = snapshot.chunk!;
    if (outcome === 'corrupt') return this.#readChunk(snapshot);
    if (cursor !== next) return;
    snapshot.checksum = this.#chain(snapshot.checksum, bytes);
    snapshot.chunks++;
    snapshot.cursor = next;
    snapshot.chunk = undefined;
    if (next !== '') return this.#readChunk(snapshot);
    snapshot.state = 'ending';
    // The replica must know whether entries follow the snapshot.
    const { durable, reign } = this.#shared.replicas.get(partition)!;
    if (durable > snapshot.at.seq)
      this.#peers.send(peer, {
        kind: 'heartbeat',
        items: [{ partition, epoch, committed: reign!.committed, seq: durable }],
      });
    this.#peers.send(peer, {
      kind: 'snapshot-end',
      partition,
      epoch,
      chunks: snapshot.chunks,
      checksum: snapshot.checksum,
    });
  }

  nextWake(peer: Peer): Instant | undefined {
    return peer.snapshot?.state === 'throttled' ? peer.snapshot.sendAt : undefined;
  }

  #windowOpen(peer: Peer): boolean {
    const { windowEntries, windowBytes } = this.#shared.options;
    if (peer.inFlightEntries >= windowEntries || peer.inFlightBytes >= windowBytes) sometimes('a window is full');
    return peer.inFlightEntries < windowEntries && peer.inFlightBytes < windowBytes;
  }

  #cursor(peer: Peer, partition: number): ReplicaCursor | undefined {
    return this.#shared.replicas.get(partition)?.reign?.cursors.get(peer.node);
  }

  /** Chooses the source of the replica's next entry. */
  #route(peer: Peer, copy: PartitionReplica, cursor: ReplicaCursor, skipsLog = false): void {
    const next = cursor.sent + 1;
    peer.logging.delete(copy.partition);
    peer.snapshots.delete(copy.partition);
    const usesLog = !skipsLog && !cursor.needsSnapshot;
    if ((next > copy.durable && !cursor.needsSnapshot) || (usesLog && this.#isInMemoryFrom(copy, next))) {
      cursor.mode = 'live';
      peer.ready.add(copy.partition);
    } else if (usesLog && copy.logIndex.searchFrom(next) !== undefined) {
      sometimes('a copy is served from the log');
      cursor.mode = 'log';
      peer.logging.add(copy.partition);
    } else {
      cursor.mode = 'snapshot';
      peer.snapshots.add(copy.partition);
    }
  }

  #isInMemoryFrom(copy: PartitionReplica, seq: number): boolean {
    const afterOpenings = copy.hasStore ? Math.max(seq, copy.openings + 1) : seq;
    return afterOpenings > copy.durable || this.#shared.recent.get(copy.partition, afterOpenings) !== undefined;
  }

  /** The first entries of a log can be built if they only open epochs. An empty replica thus waits for no other one's transfer. */
  #opening({ partition, lineage, hasStore, openings }: PartitionReplica, seq: number): LogEntry | undefined {
    if (!hasStore || seq > openings) return undefined;
    const origin = this.#shared.self.nodeId;
    return { partition, epoch: lineage.epochAt(seq), seq, hlc: hlcZero, origin, payload: epochOpenPayload };
  }

  #takeRecent(peer: Peer, batch: Batch): void {
    for (const partition of peer.ready) {
      const copy = this.#shared.replicas.get(partition);
      const cursor = copy?.reign?.cursors.get(peer.node);
      // Remove the partition from the queue. If it has more entries, it goes back to the end.
      peer.ready.delete(partition);
      if (copy === undefined || cursor?.mode !== 'live') continue;
      while (cursor.sent < Math.max(copy.durable, copy.shippedEarly)) {
        const entry = this.#shared.recent.get(partition, cursor.sent + 1) ?? this.#opening(copy, cursor.sent + 1);
        if (entry === undefined) {
          if (cursor.sent < copy.durable) this.#route(peer, copy, cursor);
          break;
        }
        if (!this.#add(peer, batch, copy, cursor, entry)) {
          peer.ready.add(partition);
          return;
        }
      }
    }
    // The queue is empty. A young Set is cheaper to change, as `InFlight` explains.
    peer.ready = new Set();
  }

  #takeLogged(peer: Peer, batch: Batch): void {
    const { pass } = peer;
    if (pass === undefined) return;
    for (; pass.taken < pass.buffer.length; pass.taken++) {
      const { entry } = pass.buffer[pass.taken]!;
      const copy = this.#shared.replicas.get(entry.partition);
      const cursor = copy?.reign?.cursors.get(peer.node);
      // The log also holds diverged entries and entries that the replica already has.
      if (copy === undefined || cursor?.mode !== 'log' || entry.seq > copy.durable || !copy.lineage.has(entry))
        continue;
      if (entry.seq === cursor.uncompared?.seq && !endComparison(this.#shared, copy, cursor, entry.hlc))
        this.halt(peer, cursor);
      else if (entry.seq === cursor.sent + 1 && !this.#add(peer, batch, copy, cursor, entry)) return;
    }
  }

  /** Adds an entry to the batch. Returns false if the batch or the window is full. */
  #add(peer: Peer, batch: Batch, copy: PartitionReplica, cursor: ReplicaCursor, entry: LogEntry): boolean {
    const { batchEntries, batchBytes, windowEntries } = this.#shared.options;
    const weight = weightOf(entry);
    if (batch.entries >= batchEntries || peer.inFlightEntries + batch.entries >= windowEntries) return false;
    if (batch.entries > 0 && batch.bytes + weight > batchBytes) return false;
    let group = batch.groups.findLast((each) => each.cursor === cursor);
    if (group === undefined) {
      const { epoch, committed } = copy.reign!;
      const previousEpoch = copy.lineage.epochAt(entry.seq - 1);
      const { partition, durable } = copy;
      group = { partition, epoch, previousEpoch, committed, durable, cursor, entries: [], bytes: 0 };
      batch.groups.push(group);
    }
    group.entries.push(entry);
    group.bytes += weight;
    batch.entries++;
    batch.bytes += weight;
    cursor.sent = entry.seq;
    return true;
  }

  #ship(peer: Peer, batch: Batch): void {
    const { groups } = batch;
    for (const { cursor, committed, entries, bytes } of groups) {
      cursor.inFlight.push({ lastSeq: entries.at(-1)!.seq, entries: entries.length, bytes });
      cursor.sentCommitted = committed;
    }
    peer.inFlightEntries += batch.entries;
    peer.inFlightBytes += batch.bytes;
    this.#shared.counters.entriesShipped += batch.entries;
    this.#shared.counters.bytesShipped += batch.bytes;
    if (this.#shipped === undefined || !areSame(this.#shipped.groups, groups))
      this.#shipped = {
        groups,
        bytes: encodeMessage({ kind: 'entries', groups: groups.map((one) => this.#toWire(one)) }),
      };
    this.#peers.sendEncoded(peer, this.#shipped.bytes);
  }

  #toWire({ partition, epoch, previousEpoch, committed, durable, entries }: BatchGroup): EntryGroup {
    const wire = entries.map((entry) => toWire(this.#shared, entry));
    const group = { partition, epoch, firstSeq: entries[0]!.seq, previousEpoch, committed, entries: wire };
    return entries.at(-1)!.seq > durable ? { ...group, durable } : group;
  }

  /** Continues the pass through the log when all entries of the last read are used, or starts a new pass. */
  #read(peer: Peer): void {
    const { pass } = peer;
    if (pass !== undefined && (pass.id !== undefined || pass.taken < pass.buffer.length)) return;
    this.#settleLogged(peer, pass);
    if (peer.logging.size === 0) {
      peer.pass = undefined;
      return;
    }
    const began =
      pass === undefined || pass.end
        ? new Map([...peer.logging].map((partition) => [partition, this.#cursor(peer, partition)!.sent]))
        : pass.began;
    const at = pass === undefined || pass.end ? this.#passStart(peer) : pass.at;
    const id = this.#shared.nextId();
    peer.pass = { id, at, end: false, buffer: [], taken: 0, began };
    const { batchBytes } = this.#shared.options;
    this.#shared.effects.push({
      kind: 'read-log',
      id,
      from: at,
      partitions: [...peer.logging],
      entriesMax: this.#shared.options.batchEntries * 8,
      bytesMax: batchBytes,
    });
  }

  #passStart(peer: Peer): CatchUpCursor['at'] {
    let at = Infinity;
    for (const partition of peer.logging) {
      const { logIndex } = this.#shared.replicas.get(partition)!;
      const { sent, uncompared } = this.#cursor(peer, partition)!;
      const toCompare = uncompared?.seq === sent ? logIndex.floor(sent) : undefined;
      at = Math.min(at, toCompare ?? logIndex.searchFrom(sent + 1) ?? 0);
    }
    return lsn(at);
  }

  /**
   * Switches replicas that have caught up to `live`. A replica that got nothing from a whole pass gets a snapshot,
   * because the log does not hold its next entry.
   */
  #settleLogged(peer: Peer, pass: CatchUpCursor | undefined): void {
    for (const partition of [...peer.logging]) {
      const copy = this.#shared.replicas.get(partition);
      const cursor = copy?.reign?.cursors.get(peer.node);
      if (copy === undefined || cursor?.mode !== 'log') {
        peer.logging.delete(partition);
        continue;
      }
      this.#route(peer, copy, cursor);
      if (cursor.mode === 'log' && pass?.end === true && pass.began.get(partition) === cursor.sent) {
        cursor.mode = 'snapshot';
        peer.logging.delete(partition);
        peer.snapshots.add(partition);
      }
    }
  }

  /** Followers come before learners, because their partitions are short of a replica meanwhile. */
  #nextSnapshot(peer: Peer): void {
    for (const partition of peer.snapshots)
      if (this.#cursor(peer, partition)?.mode !== 'snapshot') peer.snapshots.delete(partition);
    const waiting = [...peer.snapshots];
    const next = waiting.find((partition) => !this.#cursor(peer, partition)!.learner) ?? waiting[0];
    if (next !== undefined) this.#beginSnapshot(peer, this.#shared.replicas.get(next)!, undefined);
  }

  #beginSnapshot(peer: Peer, copy: PartitionReplica, resume: SnapshotResume | undefined): void {
    if (peer.snapshot !== undefined) return;
    peer.snapshots.delete(copy.partition);
    const at = resume?.at ?? snapshotPosition(copy, copy.reign!.cursors.get(peer.node)!);
    const { epoch } = copy.reign!;
    const lineage = new EpochHistory(copy.lineage.steps, copy.lineage.seq);
    lineage.cut(at.seq);
    const takenUp = new ReappendedEntries(copy.reappended.runs);
    takenUp.cut(at.seq);
    const id = this.#shared.nextId();
    const snapshot = {
      id,
      partition: copy.partition,
      epoch,
      at,
      cursor: resume?.cursor ?? '',
      chunks: resume?.chunks ?? 0,
      checksum: resume?.checksum ?? 0,
      state: 'reading' as const,
      chunk: undefined,
      sendAt: 0 as Instant,
    };
    peer.snapshot = snapshot;
    this.holds.begun(peer.node, copy.partition, at.seq);
    this.#shared.counters.snapshotsSent++;
    this.#shared.effects.push({ kind: 'open-snapshot', id, partition: copy.partition, seq: at.seq });
    this.#peers.send(peer, {
      kind: 'snapshot-begin',
      partition: copy.partition,
      epoch,
      seq: at.seq,
      lineage: lineage.steps,
      takenUp: takenUp.runs,
      cursor: snapshot.cursor,
    });
    this.#readChunk(peer.snapshot);
  }

  #readChunk(snapshot: NonNullable<Peer['snapshot']>): void {
    snapshot.state = 'reading';
    this.#shared.effects.push({
      kind: 'read-snapshot',
      id: snapshot.id,
      cursor: snapshot.cursor,
      bytesMax: this.#shared.options.snapshotChunkBytes,
    });
  }

  #sendChunk(peer: Peer, snapshot: NonNullable<Peer['snapshot']>): void {
    const { bytes, next } = snapshot.chunk!;
    snapshot.state = 'unacknowledged';
    this.#shared.counters.snapshotBytesSent += bytes.length;
    this.holds.sent(peer.node, snapshot.partition, bytes.length);
    this.#peers.send(peer, {
      kind: 'snapshot-chunk',
      partition: snapshot.partition,
      epoch: snapshot.epoch,
      cursor: snapshot.cursor,
      next,
      bytes,
      checksum: this.#shared.checksum.ofBytes(bytes, 0),
    });
  }

  #chain(checksum: number, bytes: Uint8Array): number {
    return this.#shared.checksum.ofBytes(bytes, checksum);
  }

  #endSnapshot(peer: Peer): void {
    if (peer.snapshot === undefined) return;
    this.#shared.effects.push({ kind: 'close-snapshot', id: peer.snapshot.id });
    peer.snapshot = undefined;
  }

  /** Removes the replica from all queues, and its entries from the window. */
  #forget(peer: Peer, cursor: ReplicaCursor): void {
    for (const { entries, bytes } of cursor.inFlight) {
      peer.inFlightEntries -= entries;
      peer.inFlightBytes -= bytes;
    }
    cursor.inFlight = [];
    cursor.ackedEarly = 0;
    peer.ready.delete(cursor.partition);
    peer.logging.delete(cursor.partition);
    peer.snapshots.delete(cursor.partition);
  }
}

/** Whether two messages say the same. Entries are consecutive, and the last one determines all before it. */
function areSame(a: readonly BatchGroup[], b: readonly BatchGroup[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ epoch, committed, durable, entries }, at) => {
      const other = b[at]!;
      return (
        epoch === other.epoch &&
        committed === other.committed &&
        durable === other.durable &&
        entries.length === other.entries.length &&
        entries.at(-1) === other.entries.at(-1)
      );
    })
  );
}

/**
 * Returns the position of a snapshot: normally the last committed entry. The receiver has no log of the entries in a
 * snapshot, so they must never diverge. Entries that the log no longer holds were committed, because `retainFrom`
 * protects all others. If the replica is already at that position and still cannot be served from the log, the
 * snapshot covers everything that is durable on this node, because unconfirmed entries have no other way to reach a quorum.
 * A replica that has asked for the snapshot can stay at its position.
 */
function snapshotPosition(copy: PartitionReplica, { sent, needsSnapshot }: ReplicaCursor): Position {
  const released = (copy.logIndex.firstSeq ?? copy.durable + 1) - 1;
  const seq = Math.min(copy.durable, copy.hasStore ? Math.max(copy.committed, released) : released);
  const end = seq > sent ? seq : needsSnapshot ? sent : copy.durable;
  return { epoch: copy.lineage.epochAt(end), seq: end };
}
