import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap, MapContent, RosterNode } from '@engram/placement/core';
import type { NodeInfo } from '../cluster-messages.js';
import { withNodeRegistered } from '../controller.js';
import { markOf } from './leave-marks.js';
import { isNewcomer, knowsProbation, newcomersIn, withProven } from './newcomers.js';

/** Begins and ends the probation of this node. A node ends its own, so the change of the map shows that it still runs. */
export class Probation {
  readonly #self: NodeId;
  readonly #probationMs: number;
  readonly #isPresent: (node: NodeId) => boolean;
  /** When this process first found its mark. A process that keeps crashing never gets far. */
  #since: Instant | undefined;
  #wasProven: boolean;

  /** @param stored This disk in the map that it has last voted for. */
  constructor(self: NodeId, probationMs: number, stored: RosterNode | undefined, isPresent: (node: NodeId) => boolean) {
    this.#self = self;
    this.#probationMs = probationMs;
    this.#isPresent = isPresent;
    this.#wasProven = probationMs === 0 || (stored !== undefined && !isNewcomer(stored));
  }

  /** The map with this node registered, or past its probation. Undefined if neither is due. */
  next(map: ClusterMap, card: NodeInfo, now: Instant): MapContent | undefined {
    const own = map.roster.find(({ id, storageId }) => id === card.id && storageId === card.storageId);
    if (!own) return this.#joined(map, card);
    const { probation } = own;
    this.#wasProven ||= !probation;
    const registered = withNodeRegistered(map, probation ? { ...card, probation } : card);
    if (registered || !probation) return registered;
    if (msBetween((this.#since ??= now), now) >= this.#probationMs) return withProven(map, (id) => id === this.#self);
    // Each of the others has registered while the first one ran, so they are not one script after another.
    const cofounders = this.cofounders(map);
    return cofounders[0] === this.#self ? withProven(map, (id) => cofounders.includes(id)) : undefined;
  }

  /** The newcomers that complete a cluster which one node has only just founded. That node is no more proven than they are. */
  cofounders({ roster }: ClusterMap): readonly NodeId[] {
    if (!roster.every(({ probation }) => probation) || roster.every(isNewcomer)) return [];
    const present = roster.filter((node) => isNewcomer(node) && !markOf(node) && this.#isPresent(node.id));
    return present.length >= 2 ? present.map(({ id }) => id) : [];
  }

  #joined(map: ClusterMap, card: NodeInfo): MapContent | undefined {
    if (this.#wasProven || !knowsProbation(map)) return withNodeRegistered(map, card);
    const joined = withNodeRegistered(map, { ...card, probation: 'newcomer' });
    if (!joined || newcomersIn(map).size > 0) return joined;
    // Earlier newcomers have taken the cluster over, and need the same protection from this one.
    const heirs = map.roster.filter((node) => isNewcomer(node) && node.id !== card.id && this.#isPresent(node.id));
    return withProven(joined, (node) => heirs.some(({ id }) => id === node)) ?? joined;
  }
}
