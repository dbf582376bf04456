/** `ClusterCore` for drivers that were written against release af5a3e8. */
import type { ClusterId, Core, Instant, NodeId, Random, Wake } from '@engram/kernel';
import type { ClusterMap, MapContent, RegisterState } from '@engram/placement/core';
import type { Checksum, ReplicationEffect, ReplicationInput, SessionToken } from '@engram/replication/core';
import { ClusterCore } from './cluster-core.js';
import type { ClusterCoreOptions, ClusterCoreStart } from './cluster-options.js';
import type { ClusterEffect, ClusterEvent } from './cluster-messages.js';
import { addOldFields } from './deprecated-fields.js';

/** @deprecated Use `ClusterCoreStart`. */
export interface ClusterNodeStart extends ClusterCoreStart {
  /** Ignored: a node asks the other members for the map. */
  readonly map?: RegisterState<MapContent>;
}

/** @deprecated Use `ClusterCoreOptions`. */
export interface ClusterNodeOptions extends Pick<ClusterCoreOptions, 'founding' | 'lease' | 'replication' | 'tickMs'> {
  /** `stabilizationMs` of `ClusterCoreOptions`. */
  readonly calmMs?: number;
  /** `bootstrapWaitMs` of `ClusterCoreOptions`. */
  readonly foundingWaitMs?: number;
}

const centuryMs = 100 * 365 * 24 * 3_600_000;

const clusterKinds = {
  'persist-vote': 'persist-acceptor',
  'admin-answered': 'verb-answered',
  'handed-over': 'ready-to-leave',
  report: 'notice',
} as const;

const replicationKinds = {
  'persist-replica': 'persist',
  'send-stream': 'send',
  'position-reached': 'fresh',
  'position-timeout': 'stale',
  'replica-fenced': 'copy-fenced',
  'became-primary': 'leading',
  'cannot-be-primary': 'cannot-lead',
  'fenced-by-epoch': 'superseded',
  'entries-diverged': 'tail-set-aside',
  'entries-reappended': 'tail-taken-up',
  'merge-snapshot': 'install-chunk',
  'finish-snapshot': 'finish-install',
} as const;

type Renamed<Effect, Kinds> = Effect extends { readonly kind: infer Kind extends keyof Kinds }
  ? Omit<Effect, 'kind'> & { readonly kind: Kinds[Kind] }
  : Effect;

type OldEffect =
  | Renamed<Exclude<ClusterEffect, { kind: 'replication' }>, typeof clusterKinds>
  | { readonly kind: 'replication'; readonly effect: Renamed<ReplicationEffect, typeof replicationKinds> };

/**
 * @deprecated Use `ClusterCore`. This class runs one and returns its effects under their old kinds. It never emits
 * `keep-map`.
 */
export class ClusterNode implements Core<ClusterEvent, OldEffect> {
  readonly #core: ClusterCore;

  constructor(random: Random, checksum: Checksum, start: ClusterNodeStart, options: ClusterNodeOptions) {
    const { calmMs, foundingWaitMs, ...same } = options;
    this.#core = new ClusterCore(random, checksum, start, {
      ...same,
      // Such a driver cannot delete a replica from its store.
      replication: { ...same.replication, removeCopyMs: centuryMs },
      ...(calmMs !== undefined && { stabilizationMs: calmMs }),
      ...(foundingWaitMs !== undefined && { bootstrapWaitMs: foundingWaitMs }),
    });
  }

  get map(): ClusterMap | undefined {
    return this.#core.map;
  }
  get clusterId(): ClusterId | undefined {
    return this.#core.clusterId;
  }
  /** `controller` of `ClusterCore`. */
  get steward(): NodeId | undefined {
    return this.#core.controller;
  }
  get isRemoved(): boolean {
    return this.#core.isRemoved;
  }
  /** As in `ClusterCore`. */
  holdsLease(now: Instant): boolean {
    return this.#core.holdsLease(now);
  }
  /** `acceptsWrites` of `ClusterCore`. */
  leads(partition: number, now: Instant): boolean {
    return this.#core.acceptsWrites(partition, now);
  }
  /** As in `ClusterCore`. */
  partition(partition: number): ReturnType<ClusterCore['partition']> {
    return this.#core.partition(partition);
  }
  /** As in `ClusterCore`. */
  hasApplied(token: SessionToken): boolean {
    return this.#core.hasApplied(token);
  }
  /** As in `ClusterCore`. */
  replicationStatus(now: Instant): ReturnType<ClusterCore['replicationStatus']> {
    return this.#core.replicationStatus(now);
  }
  /** As in `ClusterCore`. */
  replicationCounters(): ReturnType<ClusterCore['replicationCounters']> {
    return this.#core.replicationCounters();
  }
  /** As in `ClusterCore`. */
  replicationRecords(): ReturnType<ClusterCore['replicationRecords']> {
    return this.#core.replicationRecords();
  }
  /** As in `ClusterCore`. */
  retainFrom(): ReturnType<ClusterCore['retainFrom']> {
    return this.#core.retainFrom();
  }
  /** `sizes` of `ClusterCore`. */
  held(): Readonly<
    Record<'seen' | 'heldBack' | 'outbid' | 'takeovers' | 'keeper' | 'verbs' | 'registerRequests', number>
  > {
    const { fencedByEpoch, unheard: _, ...same } = this.#core.sizes();
    return { ...same, outbid: fencedByEpoch };
  }

  handle(event: ClusterEvent | Wake, now: Instant): readonly OldEffect[] {
    const pending = [...this.#core.handle(event, now)];
    const effects: OldEffect[] = [];
    // The loop also visits the effects that it appends.
    for (const effect of pending) {
      if (effect.kind === 'map-changed') addOldFields(effect.map);
      const answer = effect.kind === 'replication' ? defaultAnswer(effect.effect) : undefined;
      if (answer) pending.push(...this.#core.handle({ kind: 'replication', event: answer }, now));
      else if (effect.kind === 'replication')
        effects.push({ kind: 'replication', effect: renamed(effect.effect, replicationKinds) });
      else effects.push(renamed(effect, clusterKinds));
    }
    return effects;
  }

  nextWake(): Instant | undefined {
    return this.#core.nextWake();
  }
}

/**
 * Answers the requests that such a driver does not know, and that replication would wait for. The store keeps
 * what it has, and diverged entries are reappended unchanged.
 */
function defaultAnswer(effect: ReplicationEffect): ReplicationInput | undefined {
  if (effect.kind === 'remove-replica') return { kind: 'replica-removed', id: effect.id };
  if (effect.kind === 'review-entries')
    return { kind: 'entries-reviewed', id: effect.id, entries: effect.operations.map((operation) => ({ operation })) };
  return undefined;
}

function renamed<Effect extends { readonly kind: string }, Kinds extends Readonly<Record<string, string>>>(
  effect: Effect,
  kinds: Kinds,
): Renamed<Effect, Kinds> {
  return { ...effect, kind: kinds[effect.kind] ?? effect.kind } as Renamed<Effect, Kinds>;
}
