import { OptionsError, unreachable, type Core, type Instant, type NodeId, type Wake } from '@engram/kernel';
import { withDefaults } from '@engram/kernel/internal/defaults';
import type { TargetPlacement } from './balancer.js';
import { contentOf, replicasOf, type ClusterMap, type MapContent, type PartitionPlacement } from './cluster-map.js';
import { difference } from './deprecated-balancer.js';
import { currentMap, legacyContent, type LegacyTarget } from './deprecated-fields.js';

/** @deprecated Events of a `Rebalancer`. */
export type RebalancerEvent =
  /** The latest map. Dispatch it at the start and after every change. */
  | { readonly kind: 'map-learned'; readonly map: ClusterMap }
  /** The `change` was refused. The rebalancer decides again from `map`. */
  | { readonly kind: 'change-refused'; readonly map: ClusterMap }
  | { readonly kind: 'copied'; readonly partition: number; readonly to: NodeId }
  | { readonly kind: 'caught-up'; readonly partition: number; readonly to: NodeId }
  | { readonly kind: 'stepped-down'; readonly partition: number; readonly from: NodeId }
  | { readonly kind: 'failed'; readonly partition: number }
  | { readonly kind: 'paused' }
  | { readonly kind: 'resumed' };

/** @deprecated Effects of a `Rebalancer`. */
export type RebalancerEffect =
  /** Copy the partition to `to`. Answer: copied or failed. */
  | { readonly kind: 'copy'; readonly partition: number; readonly source: NodeId; readonly to: NodeId }
  /** Keep `to` up to date with the primary. Answer: caught-up or failed. */
  | { readonly kind: 'catch-up'; readonly partition: number; readonly to: NodeId }
  /**
   * The primary must durably refuse epochs below `epoch`. Answer: stepped-down, once `to` has every acknowledged
   * write. If the map is not switched, the primary opens `epoch` for itself with a change of the map.
   */
  | {
      readonly kind: 'step-down';
      readonly partition: number;
      readonly from: NodeId;
      readonly to: NodeId;
      readonly epoch: number;
    }
  | { readonly kind: 'change'; readonly expectedEpoch: number; readonly content: MapContent }
  /** The replica on `node` may be deleted. This effect is not repeated after a restart. */
  | { readonly kind: 'drop'; readonly partition: number; readonly node: NodeId }
  | { readonly kind: 'done'; readonly failed: readonly number[] };

/** @deprecated Limits of a `Rebalancer`. */
export interface RebalancerOptions {
  /** Maximum number of moves in progress. @default 4 */
  readonly concurrent?: number;
  /** Number of failures after which a partition is left as it is. @default 3 */
  readonly attempts?: number;
}

/** @deprecated Progress of a `Rebalancer`. */
export interface RebalanceProgress {
  /** Partitions that differ from the plan, including those with a move in progress. */
  readonly left: number;
  readonly underWay: readonly number[];
  readonly failed: readonly number[];
  readonly paused: boolean;
}

type Stage = 'marking' | 'copying' | 'catching-up' | 'stepping-down' | 'switching';

interface Step {
  stage: Stage;
  readonly from: NodeId | undefined;
  readonly to: NodeId;
}

/**
 * Moves replicas until the table equals a planned one, while the partitions stay available:
 *
 *     mark in the map -> copy -> catch up -> switch the epoch in the map -> drop the old copy
 *
 * The marks are in the map, so another rebalancer can continue after a restart. A primary steps down before it is
 * replaced, so its successor need not wait for its lease.
 *
 * @deprecated `@engram/cluster` moves replicas by itself. Without it, carry out the moves of `previewMoves`.
 */
export class Rebalancer implements Core<RebalancerEvent, RebalancerEffect> {
  readonly #target: readonly (TargetPlacement | LegacyTarget)[];
  readonly #options: Required<RebalancerOptions>;
  readonly #steps = new Map<number, Step>();
  readonly #failures = new Map<number, number>();
  #map: ClusterMap | undefined;
  #changing: Set<number> | undefined;
  #paused = false;
  #ended = false;

  constructor(target: readonly (TargetPlacement | LegacyTarget)[], options: RebalancerOptions = {}) {
    this.#target = target;
    this.#options = withDefaults({ concurrent: 4, attempts: 3 }, options);
    if (!(this.#options.concurrent >= 1))
      throw new OptionsError('concurrent', `must be at least 1, got ${this.#options.concurrent}`);
  }

  get progress(): RebalanceProgress {
    const left = [...this.#target.keys()].filter(
      (partition) => this.#nextStep(partition) !== undefined || this.#steps.has(partition),
    );
    return { left: left.length, underWay: [...this.#steps.keys()], failed: this.#failed(), paused: this.#paused };
  }

  handle(event: RebalancerEvent | Wake, _now: Instant): readonly RebalancerEffect[] {
    switch (event.kind) {
      case 'map-learned':
        return this.#learn(currentMap(event.map), true);
      case 'change-refused':
        return this.#learn(currentMap(event.map), false);
      case 'copied':
        return this.#advance(event.partition, event.to, 'copying');
      case 'caught-up':
        return this.#advance(event.partition, event.to, 'catching-up');
      case 'stepped-down':
        return this.#advance(event.partition, undefined, 'stepping-down');
      case 'failed':
        return this.#fail(event.partition);
      case 'paused':
        return this.#pause();
      case 'resumed':
        return this.#resume();
      case 'wake':
        return [];
      default:
        return unreachable(event);
    }
  }

  nextWake(): undefined {
    return undefined;
  }

  #learn(map: ClusterMap, mayBeOurs: boolean): readonly RebalancerEffect[] {
    if (this.#map !== undefined && map.version < this.#map.version) return [];
    // Any later version decides the pending change.
    if (!mayBeOurs || (this.#map !== undefined && map.version > this.#map.version)) this.#changing = undefined;
    this.#map = map;
    const effects: RebalancerEffect[] = [];
    for (const [partition, step] of [...this.#steps]) effects.push(...this.#follow(partition, step));
    for (const [partition, { moving }] of map.table.entries())
      if (moving !== undefined && !this.#steps.has(partition))
        effects.push(...this.#takeUp(partition, moving.from, moving.to));
    return [...effects, ...this.#go()];
  }

  /** Advances or cancels a step according to a new map. */
  #follow(partition: number, step: Step): readonly RebalancerEffect[] {
    const placement = this.#placement(partition);
    const holds = replicasOf(placement).includes(step.to);
    if (step.stage === 'marking' && placement.moving?.to === step.to)
      return this.#takeUp(partition, step.from, step.to);
    if (
      step.stage === 'switching' &&
      holds &&
      (step.from === undefined
        ? placement.primary === step.to || placement.moving === undefined
        : !replicasOf(placement).includes(step.from))
    ) {
      this.#steps.delete(partition);
      return step.from === undefined ? [] : [{ kind: 'drop', partition, node: step.from }];
    }
    // Another node removed the mark, so this partition is planned again.
    if (step.stage !== 'marking' && !holds && placement.moving?.to !== step.to) this.#steps.delete(partition);
    return [];
  }

  #takeUp(partition: number, from: NodeId | undefined, to: NodeId): readonly RebalancerEffect[] {
    this.#steps.set(partition, { stage: 'copying', from, to });
    return [{ kind: 'copy', partition, source: this.#placement(partition).primary, to }];
  }

  #advance(partition: number, to: NodeId | undefined, at: Stage): readonly RebalancerEffect[] {
    const step = this.#steps.get(partition);
    if (step === undefined || step.stage !== at || (to !== undefined && step.to !== to)) return [];
    if (at === 'copying') {
      step.stage = 'catching-up';
      return [{ kind: 'catch-up', partition, to: step.to }];
    }
    const { primary, epoch } = this.#placement(partition);
    if (at === 'catching-up' && step.from === primary) {
      step.stage = 'stepping-down';
      return [{ kind: 'step-down', partition, from: primary, to: step.to, epoch: epoch + 1 }];
    }
    step.stage = 'switching';
    return this.#go();
  }

  #fail(partition: number): readonly RebalancerEffect[] {
    const step = this.#steps.get(partition);
    if (step === undefined) return [];
    this.#steps.delete(partition);
    const failures = (this.#failures.get(partition) ?? 0) + 1;
    this.#failures.set(partition, failures);
    // The mark stays during retries. After the last failure, the next change removes it.
    if (failures < this.#options.attempts && this.#placement(partition).moving !== undefined)
      return this.#takeUp(partition, step.from, step.to);
    return this.#go();
  }

  #pause(): readonly RebalancerEffect[] {
    this.#paused = true;
    return [];
  }

  #resume(): readonly RebalancerEffect[] {
    this.#paused = false;
    return this.#go();
  }

  /** Starts new steps, and requests one change of the map for all steps that need one. */
  #go(): readonly RebalancerEffect[] {
    if (this.#map === undefined || this.#changing !== undefined) return [];
    const effects: RebalancerEffect[] = [];
    for (
      let partition = 0;
      partition < this.#target.length && !this.#paused && this.#steps.size < this.#options.concurrent;
      partition++
    ) {
      const next =
        this.#steps.has(partition) || this.#failed().includes(partition) ? undefined : this.#nextStep(partition);
      if (next === undefined) continue;
      this.#steps.set(partition, next);
      const { primary, epoch } = this.#placement(partition);
      if (next.stage === 'stepping-down')
        effects.push({ kind: 'step-down', partition, from: primary, to: next.to, epoch: epoch + 1 });
    }
    const table = [...this.#map.table];
    const due = new Set<number>();
    for (const [partition, step] of this.#steps) {
      if (step.stage !== 'marking' && step.stage !== 'switching') continue;
      table[partition] =
        step.stage === 'marking'
          ? { ...this.#placement(partition), moving: { from: step.from, to: step.to } }
          : this.#switched(partition, step);
      due.add(partition);
    }
    for (const partition of this.#failed()) {
      const { moving, ...rest } = this.#placement(partition);
      if (moving === undefined) continue;
      table[partition] = rest;
      due.add(partition);
    }
    if (due.size > 0) {
      this.#changing = due;
      return [
        ...effects,
        {
          kind: 'change',
          expectedEpoch: this.#map.version,
          content: legacyContent({ ...contentOf(this.#map), table }),
        },
      ];
    }
    if (effects.length > 0 || this.#steps.size > 0 || this.#paused || this.#ended) return effects;
    this.#ended = true;
    return [{ kind: 'done', failed: this.#failed() }];
  }

  /** Returns the next step of a partition: add a replica, then change the primary, then remove a replica. */
  #nextStep(partition: number): Step | undefined {
    const target = this.#target[partition];
    if (target === undefined || this.#map === undefined) return undefined;
    const placement = this.#placement(partition);
    const { added, removed } = difference(placement, target);
    const [to] = added;
    // Followers move first, so that the primary changes at most once.
    const from = removed.toSorted((a, b) => Number(a === placement.primary) - Number(b === placement.primary))[0];
    if (to !== undefined) return { stage: 'marking', from: removed.length >= added.length ? from : undefined, to };
    if (placement.primary !== target.primary) return { stage: 'stepping-down', from: undefined, to: target.primary };
    return from === undefined ? undefined : { stage: 'switching', from, to: target.primary };
  }

  #switched(partition: number, step: Step): PartitionPlacement {
    const { moving: _, ...placement } = this.#placement(partition);
    const target = this.#target[partition]!;
    const kept = replicasOf(placement).filter((id) => id !== step.from && id !== step.to);
    const hands =
      step.from === placement.primary ||
      (step.from === undefined && target.primary === step.to && replicasOf(placement).includes(step.to));
    const primary = hands ? step.to : placement.primary;
    const copies = [...new Set([...kept, step.to])].filter((id) => id !== primary);
    return { ...placement, epoch: placement.epoch + 1, primary, followers: copies };
  }

  #placement(partition: number): PartitionPlacement {
    return (this.#map as ClusterMap).table[partition] as PartitionPlacement;
  }

  #failed(): number[] {
    return [...this.#failures]
      .filter(([, failures]) => failures >= this.#options.attempts)
      .map(([partition]) => partition);
  }
}
