import type { NodeId } from '@engram/kernel';
import { checkPartitions, checkRoster, checkTable, resolveOptions, type BalanceOptions } from './balancer-input.js';
import type { ClusterPolicies, PartitionPlacement, RosterNode, NodeIds } from './cluster-map.js';
import { domainsOf, imbalanceOf, nodeShares } from './node-shares.js';

export type { BalanceOptions };

/**
 * The nodes that a plan chose for one partition. The epoch and the other fields of `PartitionPlacement` are set when
 * the moves are carried out.
 */
export interface TargetPlacement {
  readonly primary: NodeId;
  readonly followers: NodeIds;
  /** @deprecated Use `followers`. */
  readonly replicas?: readonly NodeId[];
}

/** A planned table and its balance. */
export interface PlacementPlan {
  readonly table: readonly TargetPlacement[];
  /** Highest ratio of a node's load to its fair share, minus 1, over all replicas. 0.2 means 20 % too much. */
  readonly imbalance: number;
  readonly imbalanceBefore: number;
  /** Lowest imbalance that any plan can reach, because partitions cannot be split. */
  readonly floor: number;
  /** Like `imbalance`, for primaries only. */
  readonly primaryImbalance: number;
  /**
   * Partitions with fewer replicas than the policy wants, because there are too few nodes or, with `spread: 'hard'`,
   * too few failure domains.
   */
  readonly underReplicated: readonly number[];
}

/** Plans a table for the nodes of a roster and moves as few replicas as possible. */
export function planPlacement(
  current: {
    readonly roster: readonly RosterNode[];
    readonly policies: Pick<ClusterPolicies, 'followersWanted'>;
    readonly table: readonly (TargetPlacement | undefined)[];
  },
  loads?: readonly number[],
  options: BalanceOptions = {},
): PlacementPlan {
  checkRoster(current?.roster, current?.policies);
  checkTable(current.table);
  return new Planner(
    current.roster,
    current.policies.followersWanted + 1,
    current.table,
    loads,
    resolveOptions(options),
  ).plan();
}

/** Creates the table of a new cluster, with every partition in epoch 1. */
export function initialTable(
  roster: readonly RosterNode[],
  partitions: number,
  policies: Pick<ClusterPolicies, 'followersWanted'>,
  options: BalanceOptions = {},
): PartitionPlacement[] {
  checkRoster(roster, policies);
  checkPartitions(partitions);
  const ordered = [...roster].sort((a, b) => (a.id < b.id ? -1 : 1));
  const { table } = new Planner(
    ordered,
    policies.followersWanted + 1,
    new Array<undefined>(partitions).fill(undefined),
    undefined,
    resolveOptions(options),
  ).plan();
  return table.map((target) => ({ epoch: 1, ...target }));
}

/** The moves that lead from one table to another. */
export interface MovePreview {
  /** Replicas that are copied to another node. Without `from`, a replica is added and copied from the primary. */
  readonly replicas: readonly {
    readonly partition: number;
    readonly from: NodeId | undefined;
    readonly to: NodeId;
    readonly load: number;
  }[];
  /** Changes of the primary to another replica, before or after the moves above. They copy no data. */
  readonly primaries: readonly { readonly partition: number; readonly from: NodeId; readonly to: NodeId }[];
  /** Load of all copied replicas, in the unit of `loads`. */
  readonly load: number;
  /** @deprecated Use `replicas`. */
  readonly copies?: MovePreview['replicas'];
}

/** Returns the moves from `current` to `target`, ordered by partition. */
export function previewMoves(
  current: readonly TargetPlacement[],
  target: readonly TargetPlacement[],
  loads?: readonly number[],
): MovePreview {
  [current, target].forEach(checkTable);
  const copies: MovePreview['replicas'][number][] = [];
  const primaries: MovePreview['primaries'][number][] = [];
  for (const [partition, to] of target.entries()) {
    const from = current[partition];
    if (from === undefined) continue;
    const load = loads?.[partition] ?? 1;
    const { added, removed } = difference(from, to);
    for (const [i, node] of added.entries()) copies.push({ partition, from: removed[i], to: node, load });
    if (from.primary !== to.primary) primaries.push({ partition, from: from.primary, to: to.primary });
  }
  return { replicas: copies, primaries, load: copies.reduce((sum, move) => sum + move.load, 0) };
}

/** Returns the nodes that hold a replica in only one of two placements. */
export function difference(
  from: TargetPlacement,
  to: TargetPlacement,
): { readonly added: readonly NodeId[]; readonly removed: readonly NodeId[] } {
  const [was, is] = [
    [from.primary, ...from.followers],
    [to.primary, ...to.followers],
  ];
  return { added: is.filter((id) => !was.includes(id)), removed: was.filter((id) => !is.includes(id)) };
}

/**
 * Nodes are represented by their index in the roster. A plan of a thousand partitions takes milliseconds.
 *
 * The steps of a plan share these tables, so they are in one file.
 */
class Planner {
  readonly #nodes: readonly RosterNode[];
  readonly #wanted: number;
  readonly #options: Required<BalanceOptions>;
  /** Failure domain of each node. */
  readonly #domain: readonly number[];
  readonly #takes: readonly boolean[];
  readonly #isFull: readonly boolean[];
  readonly #isAvoided: readonly boolean[];
  /** Weight of each partition. */
  readonly #weight: readonly number[];
  readonly #isUniform: boolean;
  /** Nodes that hold each partition. */
  readonly #copies: number[][];
  readonly #before: readonly (readonly number[])[];
  readonly #primary: number[];
  readonly #load: number[];
  readonly #primaryLoad: number[];
  readonly #fair: readonly number[];
  readonly #primaryFair: readonly number[];

  constructor(
    roster: readonly RosterNode[],
    wanted: number,
    table: readonly (TargetPlacement | undefined)[],
    loads: readonly number[] | undefined,
    options: Required<BalanceOptions>,
  ) {
    this.#nodes = roster;
    this.#wanted = wanted;
    this.#options = options;
    this.#domain = domainsOf(roster, options.strategy);
    this.#takes = roster.map(({ state }) => state === 'active');
    this.#isFull = roster.map(({ id }) => options.full.includes(id));
    this.#isAvoided = roster.map(({ id }) => options.avoided.includes(id));
    this.#weight = weightsOf(table.length, loads);
    this.#isUniform = this.#weight.every((weight) => weight === this.#weight[0]);
    const index = new Map(roster.map(({ id }, at) => [id, at]));
    const known = (ids: readonly NodeId[]): number[] => ids.map((id) => index.get(id)).filter((at) => at !== undefined);
    this.#before = table.map((placement) =>
      placement === undefined ? [] : known([placement.primary, ...placement.followers]),
    );
    this.#copies = this.#before.map((copies) => copies.filter((at) => roster[at]?.state !== 'decommissioning'));
    this.#primary = table.map((placement) => (placement === undefined ? -1 : (index.get(placement.primary) ?? -1)));
    this.#load = roster.map(() => 0);
    this.#primaryLoad = roster.map(() => 0);
    for (const [partition, copies] of this.#copies.entries())
      for (const node of copies) this.#load[node]! += this.#weight[partition]!;
    const total = this.#weight.reduce((sum, weight) => sum + weight, 0);
    this.#fair = nodeShares(roster, options.strategy, total, this.#reachableReplicas(total));
    this.#primaryFair = nodeShares(roster, options.strategy, total, 1);
  }

  plan(): PlacementPlan {
    const imbalanceBefore = imbalanceOf(this.#load, this.#fair);
    this.#trim();
    const isRepair = this.#fill();
    this.#respread(isRepair);
    this.#level(isRepair);
    this.#choosePrimaries();
    this.#levelPrimaries();
    const id = (at: number): NodeId => (this.#nodes[at] as RosterNode).id;
    return {
      table: this.#copies.map((copies, partition) => {
        const primary = this.#primary[partition] as number;
        return { primary: id(primary), followers: copies.filter((at) => at !== primary).map(id) };
      }),
      imbalance: imbalanceOf(this.#load, this.#fair),
      imbalanceBefore,
      floor: this.#floor(),
      primaryImbalance: imbalanceOf(this.#primaryLoad, this.#primaryFair),
      underReplicated: [...this.#copies.keys()].filter(
        (partition) => (this.#copies[partition] as number[]).length < this.#wanted,
      ),
    };
  }

  /**
   * The mean number of replicas that the shares add up to. A hard spread gives a partition one in each failure domain,
   * and leaves it those that share a domain already.
   */
  #reachableReplicas(total: number): number {
    if (this.#options.spread !== 'hard' || total === 0) return this.#wanted;
    const domainsAmong = (nodes: readonly number[]): number => new Set(nodes.map((at) => this.#domain[at])).size;
    const sharing = this.#copies.reduce((sum, copies, partition) => {
      const active = copies.filter((at) => this.#takes[at]);
      return sum + (active.length - domainsAmong(active)) * this.#weight[partition]!;
    }, 0);
    return Math.min(this.#wanted, domainsAmong(this.#takers()) + sharing / total);
  }

  /**
   * Removes replicas beyond the wanted number: first those that share a failure domain, then those on the fullest
   * node. The primary keeps its replica.
   */
  #trim(): void {
    for (const [partition, copies] of this.#copies.entries()) {
      while (copies.length > this.#wanted) {
        const candidates = copies.filter((at) => at !== this.#primary[partition] || copies.length === 1);
        this.#remove(partition, best(candidates, (at) => [-this.#sharing(copies, at), -this.#relative(at)]) as number);
      }
    }
  }

  /**
   * Adds missing replicas, the heaviest partitions first, preferably in an unused failure domain and then where the
   * load is lowest. Returns whether any node has taken one.
   */
  #fill(): boolean {
    let hasAdded = false;
    const order = [...this.#copies.keys()]
      .filter((partition) => (this.#copies[partition] as number[]).length < this.#wanted)
      .toSorted((a, b) => this.#weight[b]! - this.#weight[a]! || a - b);
    for (const partition of order) {
      const copies = this.#copies[partition] as number[];
      while (copies.length < this.#wanted) {
        const node = this.#leastLoaded(partition, copies);
        if (node === undefined) break;
        this.#add(partition, node);
        hasAdded = true;
      }
      // No node can take this partition. Leave it on its previous node, or put it on the first one, so that it has at
      // least one replica.
      if (copies.length === 0) this.#add(partition, this.#before[partition]?.[0] ?? 0);
    }
    return hasAdded;
  }

  #leastLoaded(partition: number, copies: readonly number[]): number | undefined {
    const candidates: number[] = [];
    for (let node = 0; node < this.#nodes.length; node++) {
      if (!this.#takes[node] || this.#isFull[node] || copies.includes(node)) continue;
      if (this.#options.spread === 'hard' && this.#inDomain(copies, this.#domain[node] as number) > 0) continue;
      candidates.push(node);
    }
    return best(candidates, (node) => [
      Number(this.#isAvoided[node]),
      this.#inDomain(copies, this.#domain[node] as number),
      (this.#load[node]! + this.#weight[partition]!) / this.#fair[node]!,
      scatter(partition, node),
    ]);
  }

  /**
   * Moves replicas that share a failure domain to a domain without a replica, if there is one. A follower moves, never the
   * primary: that would hand over first, perhaps within the domain, and the next plan would move its successor.
   */
  #respread(isRepair: boolean): void {
    for (const [partition, copies] of this.#copies.entries()) {
      for (const node of [...copies]) {
        if (node === this.#primary[partition] || this.#sharing(copies, node) < 2) continue;
        const free = this.#nodes
          .map((_, at) => at)
          .filter((at) => this.#receives(at, isRepair) && this.#inDomain(copies, this.#domain[at] as number) === 0);
        const to = best(free, (at) => [this.#relative(at), scatter(partition, at)]);
        if (to !== undefined) this.#move(partition, node, to);
      }
    }
  }

  /**
   * Moves replicas for balance: first to the emptiest nodes, then away from the fullest. A plan that replaces lost
   * replicas moves only the replicas that it has just placed. The next plan levels the rest.
   */
  #level(isRepair: boolean): void {
    const { tolerance } = this.#options;
    const off = (at: number): number => Math.abs(this.#relative(at) - 1);
    const takers = this.#takers();
    if (!takers.some((at) => off(at) > tolerance)) return;
    for (let moves = 0; moves < this.#copies.length * this.#wanted; moves++) {
      const byRoom = takers.toSorted((a, b) => this.#relative(a) - this.#relative(b));
      const empty = byRoom.filter((at) => this.#relative(at) < 1 - tolerance / 2);
      const full = byRoom.filter((at) => this.#relative(at) > 1 + tolerance / 2).reverse();
      const byLoad = byRoom.toReversed();
      const moved =
        empty.some((to) => byLoad.some((from) => this.#levelOnce(from, to, isRepair))) ||
        full.some((from) => byRoom.some((to) => this.#levelOnce(from, to, isRepair)));
      if (!moved) return;
    }
  }

  /**
   * Moves the partition that brings the two nodes closest to each other. Skips partitions whose replicas would then
   * share a failure domain more than before.
   */
  #levelOnce(from: number, to: number, isRepair: boolean): boolean {
    const gap = this.#relative(from);
    if (from === to || !this.#receives(to, isRepair) || this.#relative(to) >= gap) return false;
    let chosen = -1;
    let least = gap - 1e-9;
    for (let partition = 0; partition < this.#copies.length; partition++) {
      const copies = this.#copies[partition] as number[];
      if (!copies.includes(from) || copies.includes(to)) continue;
      const isFree = !(this.#before[partition] as readonly number[]).includes(from);
      if (isRepair && !isFree) continue;
      const weight = this.#weight[partition]!;
      const worse = Math.max(
        (this.#load[from]! - weight) / this.#fair[from]!,
        (this.#load[to]! + weight) / this.#fair[to]!,
      );
      // Prefer replicas that this plan places anyway: moving them costs nothing extra.
      const score = worse - (isFree ? 1e-6 : 0);
      if (score >= least || !this.#keepsSpread(copies, from, to)) continue;
      [chosen, least] = [partition, score];
      // With equal weights the first match is as good as any other, and there may be thousands.
      if (this.#isUniform && (isFree || !isRepair)) break;
    }
    if (chosen < 0) return false;
    this.#move(chosen, from, to);
    return true;
  }

  #keepsSpread(copies: readonly number[], from: number, to: number): boolean {
    const domain = this.#domain[to] as number;
    return (
      domain === this.#domain[from] ||
      this.#inDomain(copies, domain) < this.#inDomain(copies, this.#domain[from] as number)
    );
  }

  /** Keeps each primary where possible. Other partitions get the replica on the node with the lowest primary load. */
  #choosePrimaries(): void {
    const homeless: number[] = [];
    for (const [partition, copies] of this.#copies.entries()) {
      const primary = this.#primary[partition] as number;
      if (copies.includes(primary) && this.#takes[primary]) this.#primaryLoad[primary]! += this.#weight[partition]!;
      else homeless.push(partition);
    }
    for (const partition of homeless) {
      const copies = this.#copies[partition] as number[];
      const able = copies.filter((at) => this.#takes[at]);
      const primary = best(able.length > 0 ? able : copies, (at) => [
        able.length > 0 ? (this.#primaryLoad[at]! + this.#weight[partition]!) / this.#primaryFair[at]! : 0,
        scatter(partition, at),
      ]) as number;
      this.#primary[partition] = primary;
      this.#primaryLoad[primary]! += this.#weight[partition]!;
    }
  }

  /** Passes primaries, directly or through other nodes, from nodes with many to nodes with few. */
  #levelPrimaries(): void {
    const relative = (at: number): number => this.#primaryLoad[at]! / this.#primaryFair[at]!;
    const takers = this.#takers();
    const { tolerance } = this.#options;
    if (!takers.some((at) => Math.abs(relative(at) - 1) > tolerance)) return;
    for (let moves = 0; moves < 2 * this.#copies.length; moves++) {
      const byLoad = takers.toSorted((a, b) => relative(b) - relative(a));
      const full = byLoad.filter((at) => relative(at) > 1 + tolerance / 2);
      const empty = byLoad.filter((at) => relative(at) < 1 - tolerance / 2).reverse();
      const byRoom = byLoad.toReversed();
      const hands = (from: number, to: number): boolean =>
        from !== to && relative(from) > relative(to) && this.#passOnPrimary(from, to, relative);
      if (
        !full.some((from) => byRoom.some((to) => hands(from, to))) &&
        !empty.some((to) => byLoad.some((from) => hands(from, to)))
      )
        return;
    }
  }

  /**
   * Finds a chain of partitions from one node to another and passes the primary of each along it, if the loads then
   * differ less.
   */
  #passOnPrimary(from: number, to: number, relative: (at: number) => number): boolean {
    const cameBy = new Map<number, { readonly node: number; readonly partition: number }>();
    const queue = [from];
    for (let node = queue.shift(); node !== undefined && !cameBy.has(to); node = queue.shift()) {
      for (let partition = 0; partition < this.#copies.length && !cameBy.has(to); partition++) {
        if (this.#primary[partition] !== node) continue;
        for (const next of this.#copies[partition] as number[]) {
          if (next === from || cameBy.has(next) || !this.#takes[next]) continue;
          cameBy.set(next, { node, partition });
          queue.push(next);
        }
      }
    }
    const chain: { readonly partition: number; readonly node: number; readonly next: number }[] = [];
    for (let next = to; next !== from; ) {
      const step = cameBy.get(next);
      if (step === undefined) return false;
      chain.push({ ...step, next });
      next = step.node;
    }
    const gap = relative(from);
    for (const { partition, node, next } of chain) this.#hand(partition, node, next);
    if (
      Math.max(relative(from), relative(to), ...chain.map(({ next }) => (next === to ? 0 : relative(next) - 0.02))) <
      gap - 1e-9
    )
      return true;
    for (const { partition, node, next } of chain) this.#hand(partition, next, node);
    return false;
  }

  #hand(partition: number, from: number, to: number): void {
    this.#primary[partition] = to;
    this.#primaryLoad[from]! -= this.#weight[partition]!;
    this.#primaryLoad[to]! += this.#weight[partition]!;
  }

  /** Whether a replica may be moved to a node. In a repair, it may be one that is missing. */
  #receives(at: number, isRepair: boolean): boolean {
    return this.#takes[at] === true && !this.#isFull[at] && !(isRepair && this.#isAvoided[at]);
  }

  #takers(): number[] {
    return [...this.#takes.keys()].filter((at) => this.#takes[at]);
  }

  #relative(at: number): number {
    return this.#fair[at]! > 0 ? this.#load[at]! / this.#fair[at]! : Infinity;
  }

  /**
   * A lower bound for the imbalance. At least one node holds its fair share rounded up to whole partitions, and one
   * node holds the heaviest partition.
   */
  #floor(): number {
    const fair = this.#takers()
      .map((at) => this.#fair[at]!)
      .filter((share) => share > 0);
    if (fair.length === 0) return 0;
    const [lightest, heaviest] = [Math.min(...this.#weight), Math.max(...this.#weight)];
    const whole =
      lightest === heaviest
        ? Math.min(...fair.map((share) => (Math.ceil(share / heaviest - 1e-9) * heaviest) / share)) - 1
        : 0;
    return Math.max(0, whole, heaviest / Math.max(...fair) - 1);
  }

  #inDomain(copies: readonly number[], domain: number): number {
    let count = 0;
    for (const at of copies) if (this.#domain[at] === domain) count++;
    return count;
  }

  #sharing(copies: readonly number[], at: number): number {
    return this.#inDomain(copies, this.#domain[at] as number);
  }

  #move(partition: number, from: number, to: number): void {
    this.#remove(partition, from);
    this.#add(partition, to);
  }

  #remove(partition: number, node: number): void {
    const copies = this.#copies[partition] as number[];
    copies.splice(copies.indexOf(node), 1);
    this.#load[node]! -= this.#weight[partition]!;
  }

  #add(partition: number, node: number): void {
    (this.#copies[partition] as number[]).push(node);
    this.#load[node]! += this.#weight[partition]!;
  }
}

/** Adds a tenth of the mean to each load, so that the many empty partitions of a new cluster are spread evenly too. */
function weightsOf(partitions: number, loads: readonly number[] | undefined): number[] {
  const given = Array.from({ length: partitions }, (_, at) => {
    const load = Math.max(0, loads?.[at] ?? 0);
    return Number.isFinite(load) ? load : 0;
  });
  const mean = given.reduce((sum, load) => sum + load, 0) / Math.max(1, partitions);
  return mean === 0 ? given.map(() => 1) : given.map((load) => load / mean + 0.1);
}

/** Returns the candidate with the lowest score. Scores are compared element by element. */
function best(candidates: readonly number[], score: (candidate: number) => readonly number[]): number | undefined {
  let winner: number | undefined;
  let least: readonly number[] = [];
  for (const candidate of candidates) {
    const scored = score(candidate);
    const at = scored.findIndex((value, place) => value !== least[place]);
    if (winner === undefined || (at >= 0 && (scored[at] as number) < (least[at] as number)))
      [winner, least] = [candidate, scored];
  }
  return winner;
}

/** Breaks ties differently for each partition, so that no two nodes hold exactly the same partitions. */
function scatter(partition: number, node: number): number {
  let mixed = Math.imul(partition + 1, 0x9e3779b1) ^ Math.imul(node + 1, 0x85ebca77);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae3d);
  return (mixed ^ (mixed >>> 13)) >>> 0;
}
