import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/internal/core';
import type { ClusterMap } from '@engram/placement';
import { LogWatch, logStalledMs } from './log-watch.js';
import type { Outbox } from './outbox.js';
import { SyncTimes } from './sync-times.js';

/** If there is a longer time between two ticks, the process was paused. */
const longestTickMs = 2_000;
/** How long the log must answer after a stall before this node is trusted with partitions again. */
const stallDistrustMs = 20_000;
/** The same after it was slow. It doubles with each relapse. */
const slowDistrustMs = 30_000;
const slowDistrustMsMax = 600_000;
/** A node that announces no sync time counts as this fast. */
const usualSyncMs = 25;
/** An announced time follows the true one once they differ by this factor. */
const tolerance = 1.4;
/** Given that tolerance, a disk counts as far slower from between five and ten times the sync time of another. */
const farSlower = 7;
/** A disk with shorter syncs is never far slower, however fast the others are. */
const slowSyncMsMin = 250;
/** Long enough for the other nodes to announce that their disks have become slow as well. */
const confirmMs = 8_000;

/** What a node knows about its own disk. */
export interface DiskCondition {
  /** `stalled` and `slow` last until the node is trusted with partitions again. `slow` is relative to the other nodes. */
  readonly state: 'ok' | 'slow' | 'stalled';
  /** About how long a sync takes, in milliseconds. It changes only in steps of 40 % or more. Undefined while it is short. */
  readonly syncMs: number | undefined;
  /** It has gone back in time, so this node gives no vote until more voters have answered. */
  readonly withholdsVote?: true;
}

interface DiskWatchPorts {
  readonly id: NodeId;
  readonly outbox: Pick<Outbox, 'report'>;
  /** Whether another node could take partitions over, as far as its state goes. */
  canLead(node: NodeId): boolean;
  /** What another node announces. */
  syncMsOf(node: NodeId): number | undefined;
  isRefilling(partition: number): boolean;
}

/**
 * Leases and heartbeats need no disk. So a primary whose disk hangs or crawls would keep its partitions, and every write to
 * them would wait for it. This decides when other nodes would do better.
 */
export class DiskWatch {
  readonly #ports: DiskWatchPorts;
  readonly #log = new LogWatch();
  readonly #times = new SyncTimes();
  #appendSince: Instant | undefined;
  #watchedAt: Instant | undefined;
  /** Set while the log is stalled, and for a while after. */
  #stalledAt: Instant | undefined;
  #slowSince: Instant | undefined;
  /** The latest typical time that was far slower than those of the others. */
  #farSlowerMs = 0;
  /** The latest time in which the disk counted as slow. */
  #slow: { readonly forMs: number; until: Instant; syncMs: number } | undefined;
  #isSlow = false;
  #announcedMs = usualSyncMs;
  #toHandOver: readonly number[] = [];

  constructor(ports: DiskWatchPorts) {
    this.#ports = ports;
  }

  get condition(): DiskCondition {
    return {
      state: this.#stalledAt !== undefined ? 'stalled' : this.#isSlow ? 'slow' : 'ok',
      syncMs: this.#announcedMs > usualSyncMs ? this.#announcedMs : undefined,
    };
  }

  /** While a slow node is needed for some partitions and so keeps its lease: those that it leads and faster nodes can take. */
  get toHandOver(): readonly number[] {
    return this.#toHandOver;
  }

  /** Whether writes wait mostly for this disk, and not for the CPU. */
  isBottleneck(now: Instant): boolean {
    return this.#times.isBottleneck(now);
  }

  /**
   * Whether the announced times say that the disk of a node is far slower than most others. That is known many seconds before the
   * node has confirmed it.
   */
  seemsSlow(node: NodeId, map: ClusterMap): boolean {
    return this.#isFarSlower(this.#announcedBy(node), this.#othersThan(node, map));
  }

  appendBegan(now: Instant): void {
    this.#appendSince = now;
    this.#log.began(now);
  }

  appendEnded(now: Instant): void {
    if (this.#appendSince !== undefined) this.#times.appended(msBetween(this.#appendSince, now), now);
    this.#appendSince = undefined;
    this.#log.ended(now);
  }

  /**
   * Must be called with each tick. Returns whether this node should be primary of nothing.
   *
   * @param lateMs How much later than planned the tick is.
   */
  watch(map: ClusterMap, lateMs: number, now: Instant): boolean {
    if (this.#appendSince !== undefined) this.#times.late(lateMs);
    this.#times.ticked(lateMs, now);
    const others = this.#othersThan(this.#ports.id, map);
    const fasterThan = (ms: number): NodeId[] => this.#fasterThan(ms, others);
    const typicalMs = this.#times.typicalMs(now);
    this.#watchStall(now);
    // Times that waver around the threshold must not begin the wait for a confirmation again and again.
    const isUnconfirmed = this.#slowSince !== undefined && !this.#isSlow;
    if (this.#isFarSlower(typicalMs, others)) this.#farSlowerMs = typicalMs;
    const judgedMs = isUnconfirmed ? tolerance * typicalMs : typicalMs;
    this.#watchSpeed(this.#isFarSlower(judgedMs, others), this.#farSlowerMs, now);
    // A node that is not trusted yet goes on announcing why, so that no other node steps down in its favour.
    const measuredMs = this.#isSlow ? this.#slow!.syncMs : this.#times.estimatedMs(now);
    const syncMs = this.#stalledAt !== undefined ? logStalledMs : measuredMs;
    this.#announce(syncMs);
    this.#toHandOver = [];
    if (this.#stalledAt !== undefined) return others.length === 0 || fasterThan(syncMs).length > 0;
    if (!this.#isSlow) return false;
    const [self, faster] = [this.#ports.id, new Set(fasterThan(syncMs))];
    // By partition, the share of replicas on faster nodes. Without a majority there, writes wait for this disk whoever leads.
    const shares = map.table
      .map(replicasOf)
      .map((replicas) =>
        replicas.includes(self) ? replicas.filter((id) => faster.has(id)).length / replicas.length : 1,
      );
    const isDispensable = shares.map((share, at) => share > 0.5 && !this.#ports.isRefilling(at));
    if (!isDispensable.includes(false)) return true;
    // If all replicas of a partition are slow, the other nodes may seem fast only because they write nothing.
    if (!shares.includes(0))
      this.#toHandOver = map.table.flatMap(({ primary }, at) => (primary === self && isDispensable[at] ? [at] : []));
    return false;
  }

  #othersThan(node: NodeId, map: ClusterMap): NodeId[] {
    return map.roster.flatMap(({ id }) => (id !== node && this.#ports.canLead(id) ? [id] : []));
  }

  #isFarSlower(syncMs: number, others: readonly NodeId[]): boolean {
    return 2 * this.#fasterThan(syncMs, others).length > others.length;
  }

  /** Those of the nodes beside which a disk with such syncs is far slower. */
  #fasterThan(syncMs: number, nodes: readonly NodeId[]): NodeId[] {
    return syncMs < slowSyncMsMin ? [] : nodes.filter((id) => farSlower * this.#announcedBy(id) <= syncMs);
  }

  #announcedBy(node: NodeId): number {
    return node === this.#ports.id ? this.#announcedMs : (this.#ports.syncMsOf(node) ?? usualSyncMs);
  }

  #announce(syncMs: number): void {
    const differs = syncMs >= tolerance * this.#announcedMs || tolerance * syncMs <= this.#announcedMs;
    if (syncMs < usualSyncMs) this.#announcedMs = usualSyncMs;
    else if (differs) this.#announcedMs = Math.round(syncMs);
  }

  #watchStall(now: Instant): void {
    // Time in which this process did not run says nothing about the disk.
    const pausedMs = this.#watchedAt === undefined ? 0 : msBetween(this.#watchedAt, now);
    this.#watchedAt = now;
    if (pausedMs > longestTickMs) this.#log.paused(pausedMs);
    const { outbox } = this.#ports;
    if (this.#log.isStalled(now)) {
      if (this.#stalledAt === undefined)
        outbox.report('warn', 'the disk does not respond; other nodes take over the partitions of this one', {
          seconds: logStalledMs / 1_000,
        });
      this.#stalledAt = now;
    } else if (this.#stalledAt !== undefined && msBetween(this.#stalledAt, now) >= stallDistrustMs) {
      this.#stalledAt = undefined;
      outbox.report('info', 'the disk responds again', {});
    }
  }

  #watchSpeed(isFarSlower: boolean, syncMs: number, now: Instant): void {
    const { outbox } = this.#ports;
    this.#slowSince = isFarSlower ? (this.#slowSince ?? now) : undefined;
    const last = this.#slow;
    if (this.#isSlow && last) {
      if (isFarSlower) [last.until, last.syncMs] = [plusMs(now, last.forMs), syncMs];
      this.#isSlow = now < last.until;
      if (!this.#isSlow) outbox.report('info', 'the disk keeps up with those of the other nodes again', {});
    } else if (msBetween(this.#slowSince ?? now, now) >= confirmMs) {
      const isRelapse = last !== undefined && msBetween(last.until, now) < slowDistrustMsMax;
      const forMs = isRelapse ? Math.min(2 * last.forMs, slowDistrustMsMax) : slowDistrustMs;
      this.#slow = { forMs, until: plusMs(now, forMs), syncMs };
      this.#isSlow = true;
      outbox.report('warn', 'the disk is far slower than those of the other nodes; they take over if they can', {
        syncMs: Math.round(syncMs),
      });
    }
  }
}
