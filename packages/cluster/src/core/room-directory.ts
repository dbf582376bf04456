import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/internal/core';
import type { ClusterMap, PartitionPlacement } from '@engram/placement';
import type { LackOfRoom, SeenNode } from './cluster-messages.js';
import { isKeptOutside } from './coordinator.js';

/** How long room must last before a node gets partitions again. It doubles with each relapse after that time. */
const recoveryMs = 30_000;
const recoveryMsMax = 600_000;

interface Recovery {
  readonly forMs: number;
  /** Undefined while the node lacks room. */
  until: Instant | undefined;
}

/** Which nodes lack room, this one included, and which have had room again for too short a time to be relied on. */
export class RoomDirectory {
  readonly #self: NodeId;
  readonly #isAlive: (node: NodeId) => boolean;
  readonly #lacks = new Map<NodeId, LackOfRoom>();
  readonly #unwritableSince = new Map<NodeId, Instant>();
  readonly #recoveries = new Map<NodeId, Recovery>();

  constructor(self: NodeId, isAlive: (node: NodeId) => boolean) {
    this.#self = self;
    this.#isAlive = isAlive;
  }

  /** Takes the announcements of all other nodes. That of a failed node says nothing about its next start. */
  updateMembers(nodes: readonly SeenNode[], now: Instant): void {
    const lacks = new Map(nodes.map(({ id, alive, lackOfRoom }) => [id, alive ? lackOfRoom : undefined]));
    for (const id of new Set([...this.#recoveries.keys(), ...lacks.keys()]))
      if (id !== this.#self) this.update(id, lacks.get(id), now);
  }

  update(node: NodeId, lack: LackOfRoom | undefined, now: Instant): void {
    if (msBetween(this.#recoveries.get(node)?.until ?? now, now) > recoveryMsMax) this.#recoveries.delete(node);
    const last = this.#recoveries.get(node);
    if (lack?.cannotWrite === true) this.#unwritableSince.getOrInsert(node, now);
    else this.#unwritableSince.delete(node);
    if (lack === undefined) {
      this.#lacks.delete(node);
      if (last) last.until ??= plusMs(now, last.forMs);
      return;
    }
    this.#lacks.set(node, lack);
    const isRelapse = last?.until !== undefined && last.until <= now;
    const forMs = Math.min((last?.forMs ?? recoveryMs) * (isRelapse ? 2 : 1), recoveryMsMax);
    this.#recoveries.set(node, { forMs, until: undefined });
  }

  get hasAllRoom(): boolean {
    return this.#lacks.size === 0;
  }

  lackOf(node: NodeId): LackOfRoom | undefined {
    return this.#lacks.get(node);
  }

  cannotWrite(node: NodeId): boolean {
    return this.#lacks.get(node)?.cannotWrite === true;
  }

  /** Whether a node has been unable to write for at least `ms`. */
  cannotWriteFor(ms: number, node: NodeId, now: Instant): boolean {
    const since = this.#unwritableSince.get(node);
    return since !== undefined && msBetween(since, now) >= ms;
  }

  /** Whether a node is alive and can make something durable. */
  canWrite(node: NodeId): boolean {
    return this.#isAlive(node) && !this.cannotWrite(node);
  }

  isRecovering(node: NodeId, now: Instant): boolean {
    return now < (this.#recoveries.get(node)?.until ?? now);
  }

  /**
   * False if too many voters cannot store a vote. A proposal could do harm then: it is never chosen, and if it deposes
   * somebody, a voter that has accepted it grants no more leases under the current map.
   */
  mayChange(map: ClusterMap): boolean {
    if (this.hasAllRoom || isKeptOutside(map)) return true;
    return 2 * map.voters.filter(({ id }) => !this.cannotWrite(id)).length > map.voters.length;
  }

  /** Whether this node is a primary that cannot write, and its followers can choose a successor without it. */
  mustHandOver(map: ClusterMap, placement: PartitionPlacement): boolean {
    if (placement.primary !== this.#self || !this.cannotWrite(this.#self) || !this.mayChange(map)) return false;
    return 2 * placement.followers.filter((id) => this.canWrite(id)).length > replicasOf(placement).length;
  }

  /** All partitions for which `mustHandOver` holds. */
  toHandOver(map: ClusterMap): ReadonlySet<number> {
    if (!this.cannotWrite(this.#self)) return new Set();
    return new Set(map.table.flatMap((placement, partition) => (this.mustHandOver(map, placement) ? [partition] : [])));
  }
}
