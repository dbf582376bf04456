import { plusMs, type Instant } from '@engram/kernel';
import type { ReplicationContext } from './context.js';
import type { PartitionReplica } from './partition-replica.js';
import { countingHolders, isMajority, type ReplicaHolder } from './partition-assignment.js';
import type { Peer, Peers } from './peers.js';
import type { EpochCheckMessage } from './wire.js';

/** A read that waits for proof that this node was the primary when it was made. */
interface Waiter {
  readonly request: number;
  /** The end of the log when it was made. */
  readonly seq: number;
  /** The first round that began after it. */
  readonly round: number;
  readonly deadline: Instant;
}

/** The checks of one partition in one epoch. */
interface Checks {
  readonly copy: PartitionReplica;
  readonly epoch: number;
  /** In the order of their arrival. */
  waiters: Waiter[];
  /** Rounds are counted from 1. At most one is in flight. */
  begun: number;
  confirmed: number;
  inFlight: { readonly id: number; readonly answered: ReplicaHolder[]; readonly until: Instant } | undefined;
}

/**
 * Proves to a read that no other primary existed when it was made, without trusting a clock (Raft's read index): a failover fences a
 * majority of the replicas first, so it cannot have happened if a majority still accepts the epoch afterwards. The read also
 * waits until a quorum has every entry that it may have seen. Reads that arrive during a round share the next one.
 */
export class EpochChecks {
  readonly #shared: ReplicationContext;
  readonly #peers: Peers;
  readonly #checks = new Map<number, Checks>();
  #waiting = 0;

  constructor(shared: ReplicationContext, peers: Peers) {
    this.#shared = shared;
    this.#peers = peers;
  }

  add({ request, partition, epoch }: { request: number; partition: number; epoch: number }, now: Instant): void {
    const { replicas, options, effects } = this.#shared;
    const copy = replicas.get(partition);
    if (copy?.reign?.epoch !== epoch) return this.#refuse(request, epoch);
    if (this.#waiting >= options.waitersMax)
      return void effects.push({ kind: 'refused', request, refusal: { reason: 'overloaded', epoch } });
    const checks = this.#checks.get(partition) ?? {
      copy,
      epoch,
      waiters: [],
      begun: 0,
      confirmed: 0,
      inFlight: undefined,
    };
    this.#checks.set(partition, checks);
    const seq = Math.max(copy.durable, copy.reign.epochStartSeq);
    checks.waiters.push({ request, seq, round: checks.begun + 1, deadline: plusMs(now, options.ackTimeoutMs) });
    this.#waiting++;
  }

  /** A replica answers unless it has promised a higher epoch. */
  received(peer: Peer, storageId: string, stream: number, message: EpochCheckMessage): void {
    const { kind, partition, epoch, id } = message;
    if (kind === 'check-epoch') {
      const promised = this.#shared.replicas.get(partition)?.promisedEpoch ?? Infinity;
      if (promised <= epoch) this.#peers.reply(stream, { ...message, kind: 'epoch-checked' });
      return;
    }
    const checks = this.#checks.get(partition);
    if (checks?.epoch !== epoch || checks.inFlight?.id !== id) return;
    const { answered } = checks.inFlight;
    if (!answered.some(({ node }) => node === peer.node)) answered.push({ node: peer.node, storageId });
  }

  /** Called after every event. Begins rounds, and answers the reads whose outcome is known. */
  advance(now: Instant): void {
    if (this.#checks.size === 0) return;
    for (const [partition, checks] of this.#checks) {
      const { copy, epoch, waiters } = checks;
      const reign = copy.reign?.epoch === epoch ? copy.reign : undefined;
      if (reign) this.#runRounds(checks, now);
      let over = 0;
      for (const { request, seq, round, deadline } of waiters) {
        if (reign && round <= checks.confirmed && seq <= reign.committed)
          this.#shared.effects.push({ kind: 'position-reached', request });
        else if (!reign || deadline <= now) this.#refuse(request, epoch);
        else break;
        over++;
      }
      if (over > 0) checks.waiters = waiters.slice(over);
      this.#waiting -= over;
      if (checks.waiters.length === 0) this.#checks.delete(partition);
    }
  }

  nextDeadline(): Instant | undefined {
    let next: Instant | undefined;
    for (const { waiters, inFlight } of this.#checks.values())
      for (const at of [waiters[0]!.deadline, inFlight?.until])
        if (at !== undefined && (next === undefined || at < next)) next = at;
    return next;
  }

  #runRounds(checks: Checks, now: Instant): void {
    const { copy, epoch } = checks;
    const { entry } = copy.reign!;
    const { self, options } = this.#shared;
    for (;;) {
      if (checks.inFlight) {
        if (isMajority(entry, checks.inFlight.answered)) checks.confirmed = checks.begun;
        // The messages of a round are lost if a stream ends.
        else if (now < checks.inFlight.until) return;
        checks.inFlight = undefined;
      }
      if (checks.waiters.at(-1)!.round <= checks.confirmed) return;
      const id = this.#shared.nextId();
      checks.begun++;
      checks.inFlight = {
        id,
        answered: [{ node: self.nodeId, storageId: self.storageId }],
        until: plusMs(now, options.heartbeatMs),
      };
      for (const { node } of countingHolders(entry))
        if (node !== self.nodeId)
          this.#peers.send(this.#peers.get(node), { kind: 'check-epoch', partition: copy.partition, epoch, id });
    }
  }

  #refuse(request: number, epoch: number): void {
    this.#shared.effects.push({ kind: 'refused', request, refusal: { reason: 'no-lease', epoch } });
  }
}
