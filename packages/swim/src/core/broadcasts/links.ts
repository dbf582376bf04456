import type { Instant, NodeId } from '@engram/kernel';
import { isReachable } from '../membership/claims.js';
import type { Member } from '../membership/member.js';
import { clockMs } from './broadcast-log.js';
import { Link, type Peer, type Progress } from './link.js';
import { distanceBetween, Ring, ringSize, type Condition } from './ring.js';

/** What has changed since the links were last chosen. */
export interface LinkChanges {
  /** Branches that are new, or cover another arc. */
  readonly branches: readonly Link[];
  readonly neighbours: readonly Link[];
}

/** The members that this node sends to: the branches of the tree, and its neighbours on the ring. */
export class Links {
  /** In clockwise order. */
  branches: readonly Link[] = [];
  neighbours: readonly Link[] = [];
  readonly #self: NodeId;
  readonly #nearest: number;
  /** Includes the dead, which may only be cut off. */
  readonly #peers = new Map<NodeId, Peer>();
  /** When each was declared dead, by `clockMs`. This node may never have seen it alive. */
  readonly #deadAtMs = new Map<NodeId, number>();
  readonly #ring = new Ring<Peer>();
  #links = new Map<Peer, Link>();
  #isStale = false;

  constructor(self: NodeId, nearest: number) {
    this.#self = self;
    this.#nearest = nearest;
  }

  get all(): Link[] {
    return [...this.#links.values()];
  }

  has(link: Link): boolean {
    return this.#links.get(link.peer) === link;
  }

  /** The members that were declared dead since this time, and may come back for repairs. */
  deadSince(sinceMs: number): Progress[] {
    return [...this.#deadAtMs].flatMap(([name, atMs]) => {
      const peer = this.#peers.get(name);
      if (atMs < sinceMs || peer?.gossip) return [];
      return peer ?? { joinedMs: undefined, confirmed: new WeakMap() };
    });
  }

  /** @param stateAgeMs For how long the member has been in its state. */
  memberChanged(member: Member, isForgotten: boolean, stateAgeMs: number, now: Instant): void {
    if (member.state === 'dead' && !isForgotten) this.#deadAtMs.set(member.id, clockMs(now) - stateAgeMs);
    else this.#deadAtMs.delete(member.id);
    const known = this.#peers.get(member.id);
    const isSameProcess = known?.generation === member.generation;
    const isOnRing = isReachable(member) && !isForgotten;
    if (isOnRing && isSameProcess && this.#ring.has(known)) return;
    this.#isStale = true;
    if (known) this.#ring.delete(known);
    if (isForgotten || member.state === 'left') this.#peers.delete(member.id);
    if (!isOnRing) return;
    const peer = isSameProcess ? known : this.#newPeer(member, now);
    this.#peers.set(peer.name, peer);
    this.#ring.add(peer);
  }

  /** A link has begun or ceased to fail, or its peer's `gossip` or `isPartial` has turned out to differ. */
  conditionChanged(): void {
    this.#isStale = true;
  }

  /** Chooses the links again. Undefined if there was no reason to. */
  refresh(): LinkChanges | undefined {
    if (!this.#isStale) return undefined;
    this.#isStale = false;
    const before = this.#links;
    const conditionOf = (peer: Peer): Condition => {
      if (peer.gossip) return 'gossiping';
      if (before.get(peer)?.isFailing) return 'failing';
      return peer.isPartial ? 'partial' : 'sound';
    };
    const branches = this.#ring.branches(this.#nearest, conditionOf);
    const neighbours = [...this.#ring.neighbours(conditionOf)];
    this.#links = new Map([...branches, ...neighbours].map((peer) => [peer, before.get(peer) ?? new Link(peer)]));

    const arcEnds = new Map(branches.map((peer, index) => [peer, branches[index + 1]?.distance ?? ringSize]));
    const changed = this.all.filter(({ peer, arcEnd }) => arcEnd !== arcEnds.get(peer));
    for (const link of changed) link.arcEnd = arcEnds.get(link.peer);
    const formerNeighbours = this.neighbours;
    this.branches = branches.map((peer) => this.#links.get(peer)!);
    this.neighbours = neighbours.map((peer) => this.#links.get(peer)!);
    return {
      branches: changed.filter(({ arcEnd }) => arcEnd !== undefined),
      neighbours: this.neighbours.filter((link) => !formerNeighbours.includes(link)),
    };
  }

  #newPeer({ id: name, generation }: Member, now: Instant): Peer {
    const distance = distanceBetween(this.#self, name);
    return {
      name,
      generation,
      distance,
      knownSince: now,
      gossip: undefined,
      joinedMs: undefined,
      confirmed: new WeakMap(),
      isPartial: false,
      isLeaving: false,
      hasTerms: false,
    };
  }
}
