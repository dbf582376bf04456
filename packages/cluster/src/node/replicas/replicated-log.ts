/** Commit log of a node in a cluster. A write is acknowledged once as many replicas have it as its level requires. */
import { EngramError, type Hlc } from '@engram/kernel';
import type { Lsn, WriteAheadLog } from '@engram/replication';
import type { AckLevel, Position, ReplicationCore, SessionToken, WriteRefusal } from '@engram/replication/core';
import { ackLevels } from '@engram/replication/internal/core';
import type { ReplicationPerformer } from './replication-performer.js';
import type { RequestOutcome } from '../calls/pending-requests.js';

/** The functions that this log calls on the replication core directly, without an event. */
export type ReplicationView = Pick<ReplicationCore, 'retainFrom' | 'records'> & {
  /** Why this node may not write a partition now. Undefined if it may. @default every write is tried */
  readonly writeRefusal?: (partition: number) => WriteRefusal | undefined;
  /** Whether this node reaches a majority of the cluster. @default false */
  readonly hearsMajority?: () => boolean;
};

/** An operation of one partition that is to be written. */
export interface NewWrite {
  readonly partition: number;
  readonly hlc: Hlc;
  /** The operation as the log carries it. */
  readonly payload: Uint8Array;
  /** Whether it is refused while disks are low on room; see `StateStorage.room`. @default false */
  readonly addsData?: boolean;
}

/** How durable a write is. */
export interface Durability {
  readonly requested: AckLevel;
  readonly reached: AckLevel;
  readonly copies: number;
  /** With it, any replica can tell whether it has the write. Absent on a node that runs alone. */
  readonly token?: SessionToken;
}

/** The default level of a `ReplicatedLog`, and how long it waits for writes when it closes. */
export interface ReplicatedLogOptions {
  /** `cluster.replication.ack`. */
  readonly defaultLevel: AckLevel;
  /** How long `close` waits for writes in progress. @default 1000 */
  readonly closeMs?: number;
}

/** Whether this node has applied the position in a token. If not, the position that it has reached. */
export type PositionResult = { readonly fresh: true } | { readonly fresh: false; readonly position: Position };

/** Appends writes through replication, and answers each when as many replicas have it as its level requires. */
export class ReplicatedLog {
  readonly defaultLevel: AckLevel;
  readonly isReplicated = true;
  readonly #performer: ReplicationPerformer;
  readonly #replication: ReplicationView;
  readonly #log: Pick<WriteAheadLog, 'status'>;
  readonly #closeMs: number;
  #first: Lsn;
  #cursorsClosed: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  /**
   * Result of the last `retainFrom`. `close` keeps it, because the state store may be closed before the last
   * truncation of the log.
   */
  #retained: Promise<number> | undefined;

  constructor(
    performer: ReplicationPerformer,
    replication: ReplicationView,
    log: Pick<WriteAheadLog, 'status'>,
    options: ReplicatedLogOptions,
  ) {
    this.defaultLevel = options.defaultLevel;
    this.#performer = performer;
    this.#replication = replication;
    this.#log = log;
    this.#closeMs = options.closeMs ?? 1_000;
    this.#first = log.status().firstLsn;
  }

  /** Every level can be valid in a cluster. The number of replicas is checked against the map, by the caller. */
  checkLevel(): void {}

  /**
   * Checks that this node may write a partition now.
   *
   * @throws EngramError `not_primary` or `unavailable`
   */
  checkWritable(partition: number): void {
    const refusal = this.#replication.writeRefusal?.(partition);
    if (refusal) throw this.#refusal(refusal, partition);
  }

  /**
   * Appends writes of one partition, in order. There must be at least one.
   *
   * @throws EngramError Nothing was stored, unless `details.indeterminate` is true.
   */
  async write(writes: readonly NewWrite[], level: AckLevel): Promise<Durability> {
    const [{ partition }] = writes as readonly [NewWrite, ...NewWrite[]];
    const entries = writes.map(({ hlc, payload }) => ({ hlc, payload }));
    return this.#durability(await this.#performer.append({ partition, entries, level }), partition);
  }

  /** Resolves when all earlier writes of the partition have reached `level`. For a write that is repeated. */
  async confirm(partition: number, level: AckLevel): Promise<Durability> {
    return this.#durability(
      await this.#performer.ask((request) => ({ kind: 'confirm', request, partition, level })),
      partition,
    );
  }

  /** Resolves as soon as this node has applied the position in the token, or after `waitMs` (0: at once). */
  async awaitPosition(token: SessionToken, waitMs: number): Promise<PositionResult> {
    const settlement = await this.#performer.ask((request) => ({ kind: 'await-position', request, token, waitMs }));
    return settlement.kind === 'position-timeout' ? { fresh: false, position: settlement.position } : { fresh: true };
  }

  /**
   * Resolves when a majority of the replicas has accepted this node as the primary of `epoch` after this call, and has every entry
   * that was applied before it. False if that does not happen in time.
   */
  async checkEpoch(partition: number, epoch: number): Promise<boolean> {
    const settlement = await this.#performer
      .ask((request) => ({ kind: 'check-epoch', request, partition, epoch }))
      .catch(() => undefined);
    return settlement?.kind === 'position-reached';
  }

  /**
   * The first entry that no quorum may have yet, which must stay in the log. For followers that are behind, the log
   * keeps up to `wal.retain_bytes`, and those further behind receive a snapshot. The replica records are stored
   * first, because after a truncation only they describe the removed entries.
   */
  retainFrom(): Promise<number> {
    return this.#retained ?? this.#retain();
  }

  /** Must be called after the log was truncated. */
  trimmed(): void {
    const { firstLsn } = this.#log.status();
    if (firstLsn === this.#first) return;
    this.#first = firstLsn;
    this.#cursorsClosed = this.#performer.trimmed(firstLsn);
  }

  /** @internal */
  async cursorsClosed(): Promise<void> {
    await this.#cursorsClosed;
  }

  /** Waits up to `closeMs` for writes in progress, then rejects the rest and all later ones. */
  close(): Promise<void> {
    this.#closing ??= this.#runClose();
    return this.#closing;
  }

  async #runClose(): Promise<void> {
    await this.#performer.requests.emptied(this.#closeMs);
    await this.#performer.close(new EngramError('shutting_down', 'This node is shutting down.'));
    this.#retained = this.#retain();
    // The code that truncates the log gets the error. It then keeps the log as it is, so nothing is lost.
    await this.#retained.catch(() => undefined);
  }

  async #retain(): Promise<number> {
    const { mustKeep } = this.#replication.retainFrom();
    await this.#performer.putRecords(this.#replication.records());
    return mustKeep;
  }

  #durability(settlement: RequestOutcome, partition: number): Durability {
    switch (settlement.kind) {
      case 'acknowledged': {
        const { requested, reached, copies } = settlement.durability;
        return { requested, reached: reached ?? requested, copies, token: settlement.token };
      }
      case 'refused':
        throw this.#refusal(settlement.refusal, partition);
      default:
        throw indeterminate(
          settlement as Extract<RequestOutcome, { kind: 'indeterminate' }>,
          this.#performer.lastLogError,
        );
    }
  }

  #refusal(refusal: WriteRefusal, partition: number): EngramError {
    const { lastLogError } = this.#performer;
    switch (refusal.reason) {
      case 'not-primary': {
        const { primary, epoch } = refusal;
        const details = { node: primary, partition, epoch };
        if (primary !== undefined)
          return new EngramError('not_primary', `Writes of this space go to node ${primary}.`, { details });
        return new EngramError('unavailable', 'No node takes the writes of this space yet.', {
          hint: 'The cluster is being formed or is choosing one: try again in a moment.',
          details,
        });
      }
      case 'fenced':
      case 'no-lease':
        return new EngramError(
          'unavailable',
          `This node takes no writes of this space for now: ${this.#whyNot(refusal.reason)}.`,
          {
            hint: 'Try again in a moment, on any node. If it persists, the health of this node shows what it cannot reach.',
            details: { reason: refusal.reason, partition, epoch: refusal.epoch },
          },
        );
      case 'overloaded':
        return new EngramError('overloaded', 'Too many writes are waiting for the log or for replicas.', {
          details: { partition },
        });
      case 'log':
        if (lastLogError?.message === refusal.message)
          return new EngramError(lastLogError.code, lastLogError.message, {
            hint: lastLogError.hint,
            details: lastLogError.details,
            cause: lastLogError,
          });
        return new EngramError('log_failed', `This node takes no more writes: ${refusal.message}.`);
    }
  }

  #whyNot(reason: 'fenced' | 'no-lease'): string {
    if (reason === 'fenced') return 'another is being made its primary';
    // The lease of the previous primary may still run, or this node is about to hand the space over.
    return this.#replication.hearsMajority?.() === true
      ? 'its primary is changing'
      : 'it has not heard from a majority of the cluster for too long';
  }
}

function indeterminate(
  { reason, durability }: Extract<RequestOutcome, { kind: 'indeterminate' }>,
  logError: EngramError | undefined,
): EngramError {
  const details = { indeterminate: true, reason, ...durability };
  const hint =
    'Repeat the request with the same Idempotency-Key, or the same id: it is stored once, and the response reports its durability.';
  const had = `${durability.copies} ${durability.copies === 1 ? 'replica has' : 'replicas have'} it`;
  switch (reason) {
    case 'timeout': {
      const { requested, reached } = durability;
      // A primary acknowledges nothing without its lease, however many replicas have the write.
      const isReached = reached !== undefined && ackLevels.indexOf(reached) >= ackLevels.indexOf(requested);
      const message = isReached
        ? `The primary could not confirm in time that it still leads, so it has not acknowledged the write; ${had}.`
        : `The write has not reached ack=${requested} in time; so far ${had}.`;
      return new EngramError('deadline_exceeded', `${message} It may still become durable.`, { hint, details });
    }
    case 'deposed':
      return new EngramError(
        'unavailable',
        `Another node became the primary before the write reached ack=${durability.requested}; ${had}. It may still become durable.`,
        { hint, details },
      );
    case 'log-failed':
      // The entry was shipped early. A retry meets the next epoch, or a definite refusal.
      if (logError?.code === 'disk_full')
        return new EngramError('unavailable', 'The disk of the primary is full, but a follower may have the write.', {
          hint,
          details,
        });
      if (logError?.code === 'overloaded')
        return new EngramError('unavailable', 'The log of the primary refused the write, but a follower may have it.', {
          hint,
          details,
        });
      return new EngramError('log_failed', 'The log failed during the write, so the write may exist after a restart.', {
        hint,
        details,
      });
  }
}
