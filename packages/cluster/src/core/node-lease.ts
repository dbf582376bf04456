import { msBetween, unreachable, type Instant, type NodeId } from '@engram/kernel';
import type { LeaseHolder, MapContent, PartitionPlacement, RegisterState } from '@engram/placement';
import { outgrowsOneVoter } from './controller.js';
import type { Coordinator } from './coordinator.js';
import type { NodeDirectory } from './node-directory.js';
import type { Outbox } from './outbox.js';

/** How long a node waits for the first three voters. The only voter may be unable to add them, and still grant leases. */
const firstVotersMsMax = 15_000;

interface NodeLeasePorts {
  readonly id: NodeId;
  readonly coordinator: Pick<Coordinator, 'askLease' | 'release'>;
  readonly neighbours: Pick<NodeDirectory, 'isInRoster' | 'isLost'>;
  readonly outbox: Outbox;
  mayBeExcluded(): boolean;
  /** False for a node that must catch up before it votes, for which it needs a lease. */
  mayVote?(node: NodeId): boolean;
  /** A voter has accepted a newer map than this node knows. */
  mapOutdated(version: number, now: Instant): void;
  /** Tells replication when the lease ends. */
  validUntil(until: Instant, now: Instant): void;
}

/** The lease of this node. Connects its `LeaseHolder` with the coordinator and with replication. */
export class NodeLease {
  readonly #holder: LeaseHolder;
  readonly #ports: NodeLeasePorts;
  /** Whether this node waits with its first lease, because the cluster is about to go from one voter to three. */
  #awaitsVoters = true;
  #awaitsVotersSince: Instant | undefined;
  #awaitsRoster = true;
  /** End of the lease, as last reported to replication. */
  #told: Instant | undefined;
  #heldUntil: Instant | undefined;

  constructor(holder: LeaseHolder, ports: NodeLeasePorts) {
    this.#holder = holder;
    this.#ports = ports;
  }

  get awaitsVoters(): boolean {
    return this.#awaitsVoters;
  }
  /** Whether the first lease waits, because a node of the roster may have recovered the cluster without this one. */
  get awaitsRoster(): boolean {
    return this.#awaitsRoster;
  }
  get nextWake(): Instant | undefined {
    return this.#holder.nextWake();
  }
  isHeld(now: Instant): boolean {
    return this.#holder.holdsLease(now);
  }
  /** When the lease ends unless it is renewed. @internal */
  get expiresAt(): Instant | undefined {
    return this.#holder.expiresAt;
  }
  /** When the last lease ends or ended. Undefined after a suspension of the machine, whose length is not known. */
  get heldUntil(): Instant | undefined {
    return this.#heldUntil;
  }
  hearsMajority(now: Instant): boolean {
    return this.#holder.hearsMajority(now);
  }
  mayAcknowledge(placement: PartitionPlacement, now: Instant): boolean {
    return this.#holder.mayAcknowledge(placement, now);
  }
  /** Whether the earlier primaries of a partition can no longer act. */
  haveExpired({ nodes, since }: NonNullable<PartitionPlacement['previousPrimaries']>, now: Instant): boolean {
    return nodes.every((node) => node === this.#ports.id || this.#holder.haveExpired(node, since, now));
  }

  /**
   * Asks for a lease under the known map. A new cluster waits until it has three voters: with one, it would acknowledge
   * writes and then stop for as long as that node is away.
   */
  ask(state: RegisterState<MapContent>, now: Instant, mayWait = false): void {
    const { neighbours } = this.#ports;
    this.#awaitsVoters &&=
      msBetween((this.#awaitsVotersSince ??= now), now) < firstVotersMsMax &&
      outgrowsOneVoter(state, (id) => !neighbours.isLost(id, now) && this.#ports.mayVote?.(id) !== false);
    this.#awaitsRoster &&= this.#ports.mayBeExcluded();
    // If the roster names another disk for this node, the node must not act for the replicas of that disk.
    if (this.#awaitsVoters || this.#awaitsRoster || !neighbours.isInRoster) return;
    this.handle({ kind: 'map-learned', mapEpoch: state.version, electorate: state, mayWait }, now);
  }

  /** Gives up the lease for good. */
  release(now: Instant): void {
    this.handle({ kind: 'released' }, now);
    this.#ports.coordinator.release(now);
  }

  /** Passes an event to the holder, and tells replication if that moves the end of the lease. */
  handle(event: Parameters<LeaseHolder['handle']>[0], now: Instant): void {
    for (const effect of this.#holder.handle(event, now)) {
      switch (effect.kind) {
        case 'send':
          this.#ports.coordinator.askLease(effect.to, effect.request, now);
          break;
        case 'lease-held':
        case 'lease-lost':
          this.#ports.outbox.push({
            kind: 'lease-changed',
            held: effect.kind === 'lease-held',
            ...(event.kind === 'released' && { isReleased: true }),
          });
          break;
        case 'map-outdated':
          this.#ports.mapOutdated(effect.mapEpoch, now);
          break;
        default:
          unreachable(effect);
      }
    }
    if (event.kind === 'slept') this.#heldUntil = undefined;
    if (this.#holder.holdsLease(now)) this.#heldUntil = this.#holder.expiresAt;
    const until = this.#holder.holdsLease(now) ? this.#holder.expiresAt : now;
    if (until === undefined || until === this.#told || (until === now && this.#told !== undefined && this.#told <= now))
      return;
    this.#told = until;
    this.#ports.validUntil(until, now);
  }
}
