import type { Core, Instant, NodeId, Wake } from '@engram/kernel';
import type { Checksum } from '../checksum.js';
import type { LogEntry } from '../entry.js';
import { encodeMessage, readMessage } from '../shipping/codec.js';
import { EntryChecksum } from '../shipping/entry-checksum.js';
import { weightOf } from '../shipping/log-writer.js';
import type { ReplicationEffect, ReplicationEvent } from '../shipping/messages.js';
import type { PartitionReplica } from '../shipping/partition-replica.js';
import type { PrimaryState } from '../shipping/primary-state.js';
import type { ReplicationCore } from '../shipping/replication.js';
import { CommitNotices } from './commit-notices.js';
import type { ReplicaSet } from './replica-set.js';

export type ShippingEvent =
  | ReplicationEvent
  | { readonly kind: 'mark-saved'; readonly id: number }
  /** Tell the followers now what is committed. */
  | { readonly kind: 'announce' }
  /** No event follows. */
  | { readonly kind: 'closing' };

export type ShippingEffect =
  | ReplicationEffect
  /** The disk has refused an append that followers may have. */
  | { readonly kind: 'refused-after-sending'; readonly request: number }
  /** Store the epoch in which followers may have entries that this disk lacks, and answer with `mark-saved`. */
  | { readonly kind: 'save-mark'; readonly id: number; readonly epoch: number | undefined };

/** Early entries do not count toward a follower's window, so these bound them to its size. */
const groupBytesMax = 32 * 1024;
const lagEntriesMax = 128;

/**
 * Wraps the shipping core, so that a primary sends entries while it writes them, and an append waits for one sync instead of two.
 * The core still counts an entry only once it is on the primary's disk.
 *
 * After a crash or a refused write, followers may have entries that the primary lacks. It must not give their positions to others,
 * so it goes on in the next epoch of its term, where they return as diverged entries. A mark on its disk tells a restart to do so.
 * A full disk cannot open an epoch, and then serves no catch-up. So entries go early only while all followers keep up.
 */
export class EarlyShipping implements Core<ShippingEvent, ShippingEffect> {
  readonly #core: ReplicationCore;
  readonly #replica: PartitionReplica;
  readonly #replicas: ReplicaSet;
  readonly #checksum: EntryChecksum;
  readonly #notices: CommitNotices;
  #mark: { readonly id: number; readonly epoch: number | undefined; isSaved: boolean } = {
    id: 0,
    epoch: undefined,
    isSaved: true,
  };
  /** Whether the entries that the disk is writing were sent. */
  #isAhead = false;
  /** Whether the disk has refused the latest write. */
  #wasRefused = false;
  /** Each stream's latest acknowledgement during that write. The core ignores one beyond its disk, so it gets them again. */
  readonly #acks = new Map<number, Uint8Array>();
  #effects: ShippingEffect[] = [];

  constructor(core: ReplicationCore, replica: PartitionReplica, replicas: ReplicaSet, checksum: Checksum) {
    this.#core = core;
    this.#replica = replica;
    this.#replicas = replicas;
    this.#checksum = new EntryChecksum(checksum);
    this.#notices = new CommitNotices(replica, (node, bytes) => this.#send(node, bytes));
  }

  handle(event: ShippingEvent | Wake, now: Instant): readonly ShippingEffect[] {
    this.#effects = [];
    switch (event.kind) {
      case 'mark-saved':
        if (event.id === this.#mark.id) this.#mark.isSaved = true;
        break;
      case 'announce':
        this.#notices.send();
        break;
      case 'closing':
        this.#notices.send();
        if (!this.#isAhead) this.#removeMark();
        break;
      case 'stream-received':
        if (this.#isAhead && isAck(event.bytes)) this.#acks.set(event.stream, event.bytes);
        this.#pass(event, now);
        break;
      case 'log-appended':
        this.#isAhead = this.#wasRefused = false;
        this.#pass(event, now);
        for (const [stream, bytes] of this.#acks) this.#pass({ kind: 'stream-received', stream, bytes }, now);
        this.#acks.clear();
        break;
      case 'log-append-failed':
        this.#wasRefused = true;
        this.#pass(event, now);
        if (this.#isAhead) this.#renew(now);
        else this.#removeMark();
        break;
      default:
        this.#pass(event, now);
    }
    this.#notices.advance(now);
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    const [core, notice] = [this.#core.nextWake(), this.#notices.dueAt];
    return core === undefined || (notice !== undefined && notice < core) ? notice : core;
  }

  #pass(event: ReplicationEvent | Wake, now: Instant): void {
    let written: readonly LogEntry[] | undefined;
    for (const effect of this.#core.handle(event, now)) {
      this.#effects.push(effect);
      if (effect.kind === 'append-log') written = effect.entries;
    }
    const { reign } = this.#replica;
    if (!written || !reign || !this.#canShip(reign, written)) return;
    if (this.#mark.epoch !== reign.epoch) this.#saveMark(reign.epoch);
    else if (this.#mark.isSaved) this.#ship(reign, written);
  }

  #canShip({ open, epoch, cursors }: PrimaryState, entries: readonly LogEntry[]): boolean {
    const { durable } = this.#replica;
    if (!open || this.#wasRefused || !this.#replicas.canRenew(epoch)) return false;
    for (const { mode, sent, acked } of cursors.values())
      if (mode !== 'live' || sent !== durable || durable - acked >= lagEntriesMax) return false;
    return entries.reduce((sum, entry) => sum + weightOf(entry), 0) <= groupBytesMax;
  }

  #ship({ epoch, committed, cursors }: PrimaryState, written: readonly LogEntry[]): void {
    const entries = written.map((entry) => {
      const { hlc, origin, payload } = entry;
      return { epoch, hlc, origin, payload, checksum: this.#checksum.of(entry) };
    });
    const group = { partition: 0, epoch, firstSeq: written[0]!.seq, previousEpoch: epoch, committed, entries };
    const bytes = encodeMessage({ kind: 'entries', groups: [group] });
    this.#isAhead = true;
    for (const cursor of cursors.values()) {
      cursor.sent += entries.length;
      cursor.sentCommitted = committed;
      this.#send(cursor.node, bytes);
    }
  }

  #send(node: NodeId, bytes: Uint8Array): void {
    this.#effects.push({ kind: 'send-stream', stream: this.#core.streamTo(node)!, bytes });
  }

  /** The disk has refused entries that were sent. */
  #renew(now: Instant): void {
    this.#isAhead = false;
    this.#acks.clear();
    this.#effects = this.#effects.map((effect) =>
      effect.kind === 'refused' ? { kind: 'refused-after-sending', request: effect.request } : effect,
    );
    const { reign } = this.#replica;
    if (reign) this.#pass({ kind: 'assignments-changed', entries: [this.#replicas.assignment(reign.epoch + 1)] }, now);
  }

  /** The next start can then continue the epoch, without room on the disk. An epoch that has lost entries has no reign. */
  #removeMark(): void {
    const { reign } = this.#replica;
    if (reign && reign.epoch === this.#mark.epoch) this.#saveMark(undefined);
  }

  #saveMark(epoch: number | undefined): void {
    this.#mark = { id: this.#mark.id + 1, epoch, isSaved: false };
    this.#effects.push({ kind: 'save-mark', id: this.#mark.id, epoch });
  }
}

function isAck(bytes: Uint8Array): boolean {
  const read = readMessage(bytes);
  return read.kind === 'message' && read.message.kind === 'appended';
}
