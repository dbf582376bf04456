import type { Instant, NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import type { Attendance } from './attendance.js';
import { nodesNeeded } from './invariants.js';
import { holdersIn } from './leave-marks.js';
import { newcomersIn } from './newcomers.js';
import { heardMs } from './roll-call.js';

/**
 * Decides whether newcomers may take the place of a node whose leave is not permanent. They may be its successors in a deploy,
 * which deletes its disk, or scripts that are about to exit. Invariant: they count only if the nodes that stay can keep as many
 * copies as the cluster had without newcomers.
 */
export class Successors {
  /** Whether the leaving node had the only copy before the newcomers joined, so that one successor is enough. */
  readonly isOnlyCopy: boolean;
  readonly #self: NodeId;
  readonly #attendance: Attendance;
  readonly #provenNodes: number;
  #areAccepted = false;

  /**
   * @param map The first map of the leave. Its own steps and the end of a probation do not change what it must keep.
   * @param provenNodes The size of the cluster without its newcomers.
   */
  constructor(self: NodeId, attendance: Attendance, map: ClusterMap, provenNodes: number) {
    const newcomers = newcomersIn(map);
    const otherHolders = [...holdersIn(map)].filter((id) => id !== self);
    this.isOnlyCopy = provenNodes === 1 && otherHolders.every((id) => newcomers.has(id));
    this.#self = self;
    this.#attendance = attendance;
    this.#provenNodes = provenNodes;
  }

  /** Accepts the newcomers once enough of them answer. A later silence ends nothing, because a hand-over may be under way. */
  review(map: ClusterMap, now: Instant): void {
    const silent = this.#attendance.rollCall.silentFor(heardMs, now);
    const heard = this.#staying(map).filter((id) => !silent.includes(id));
    this.#areAccepted ||= this.#keepCopies(heard, map);
  }

  /** Whether the nodes that stay are enough if they answer. */
  areInSight(map: ClusterMap): boolean {
    return this.#keepCopies(this.#staying(map), map);
  }

  /** How many more nodes stay than all votes and replicas take. Undefined while the newcomers do not count. */
  toSpare(map: ClusterMap): number | undefined {
    const staying = this.#staying(map);
    if (!this.#areAccepted || !this.#keepCopies(staying, map)) return undefined;
    return staying.length - (this.isOnlyCopy ? 1 : nodesNeeded(map));
  }

  #staying(map: ClusterMap): readonly NodeId[] {
    return this.#attendance.staying(map).filter((id) => id !== this.#self);
  }

  #keepCopies(nodes: readonly NodeId[], map: ClusterMap): boolean {
    return nodes.length >= Math.min(nodesNeeded(map), this.#provenNodes);
  }
}
