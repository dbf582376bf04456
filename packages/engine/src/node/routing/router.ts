/** Handles one request: chooses a node, asks it, and after a failure chooses again with the new knowledge. */
import { minorityModeHint } from '@engram/cluster/internal/node';
import { EngramError, nowMs, type Clock, type NodeId, type Random, type SpaceId } from '@engram/kernel';
import { isNodeId } from '@engram/kernel/internal/core';
import { within } from '@engram/kernel/internal/node';
import { sleep, systemClock } from '@engram/kernel/node';
import type { ClusterMap } from '@engram/placement';
import { replicasOf } from '@engram/placement/internal/core';
import { answerUnless, lacksPrimary, notCurrent, withWayOut } from './current-reads.js';
import { HangingNodes } from './hanging-nodes.js';
import { HeldWrites, holdPauseMaxMs } from './held-writes.js';
import type { OperationName } from './operation-names.js';
import { repeatHint } from '../engine/refusals.js';
import {
  isWithoutPrimary,
  lacksIndex,
  mayAskAnother,
  mayHold,
  mayTryAgain,
  pauseMs,
  resolveRetryOptions,
  type RetryOptions,
} from './retry.js';
import type { SessionView } from './session-token.js';
import { chooseRoute, currentOnly, whyNotLeading, type Consistency, type Route } from './route.js';

/** What the router must know about the cluster. It asks again for every decision. */
export interface ClusterView extends SessionView {
  /** Undefined while this node belongs to no cluster. It then answers all requests itself. */
  map(): ClusterMap | undefined;
  /** Whether membership sees another node as alive. */
  isAlive(node: NodeId): boolean;
  /** Resolves when `map()` returns another map, or after `limitMs`. @default after `limitMs` */
  mapChanged?(limitMs: number): Promise<void>;
  /**
   * Whether the roster has this node with its current disk. If the disk was replaced, the local replicas are not
   * complete yet.
   * @default true
   */
  hasKnownDisk?(): boolean;
  /** Whether this node reaches a majority, or did so a moment ago. @default true */
  hasQuorum?(): boolean;
  /** Whether an operator has turned the minority mode of this node on, so that it takes no writes itself. @default false */
  isInMinorityMode?(): boolean;
  /** The epoch in which this node is the primary of a partition, with or without a lease. @default none */
  primaryIn?(partition: number): number | undefined;
  /** Whether a majority of the replicas confirms, after this call, that this node is the primary of `epoch`. @default false */
  checkEpoch?(partition: number, epoch: number): Promise<boolean>;
  /** Number of entries that the local replica of a partition is known to lack. Undefined without a recent report. */
  entriesLacking?(partition: number): number | undefined;
}

/** Receives the outcome of every request. */
export interface RoutingMetrics {
  /** Counts requests by where they were answered. */
  routed(operation: OperationName, route: RequestRoute, requests?: number): void;
  /** Counts a request that is sent again, to the same or another node. */
  routeRetried(): void;
  /** Reports a recall that was answered from several spaces: how many nodes it asked, and how long all of them took. */
  gathered(nodes: number, seconds: number): void;
  /** Counts an answer to a client that says that it may lack memories. */
  answeredPartially(): void;
}

/** Where a request was answered: this node, the primary, another replica in place of the primary, or no node. */
export const requestRoutes = ['here', 'forwarded', 'fallback', 'nobody'] as const;
/** One of `requestRoutes`. */
export type RequestRoute = (typeof requestRoutes)[number];

/** For so long after its start, a node that lacks the map expects it at any moment. */
const startMs = 10_000;

const nobody: ReadonlySet<NodeId> = new Set();

/** Values of the metrics label `route`. */
const routeLabels = { local: 'here', remote: 'forwarded', unavailable: 'nobody' } as const;

/** What a `Router` needs to know. */
export interface RouterOptions {
  readonly self: NodeId;
  readonly cluster: ClusterView;
  /** The partition of a space. */
  readonly partitionOf: (space: SpaceId) => number;
  /** Address (`host:port`) of a node for clients that disable forwarding. */
  readonly addressOf: (node: NodeId) => string | undefined;
  readonly metrics?: RoutingMetrics | undefined;
  readonly random: Random;
  readonly retry?: RetryOptions;
  /** @default the machine's */
  readonly clock?: Clock | undefined;
}

/** A request to route. `local` or `remote` is called once for every attempt. */
export interface RoutedRequest<Result> {
  readonly operation: OperationName;
  readonly kind: 'write' | 'read';
  readonly space: SpaceId;
  readonly consistency: Consistency;
  /** Whether the request may be repeated without a different result. */
  readonly idempotent: boolean;
  /** Whether the request may be forwarded to another node. */
  readonly mayForward: boolean;
  /** Time limit for the whole request, in milliseconds. */
  readonly budgetMs: number;
  /** For writes: about how many bytes the request keeps in memory while it is held. @default 0 */
  readonly bytes?: (() => number) | undefined;
  /** Has the signal that aborts when the client is gone. It is only read before a retry. */
  readonly caller?: { readonly signal?: AbortSignal | undefined };
  /** For reads: whether the local replica lacks writes of the client. @default never */
  readonly lags?: (() => boolean) | undefined;
  /** For reads: whether only a primary with a lease may answer. A read that this node leads does not ask. @default no */
  readonly mustBeCurrent?: (() => boolean) | undefined;
  /** The first attempt, if the caller has made it. The time limit counts from its start. @internal */
  readonly attempted?: FailedAttempt | undefined;
  /** Answers on this node. @param staleReason Why the answer may miss the latest writes. */
  local(staleReason: string | undefined): Result | Promise<Result>;
  /** Asks another node. */
  remote(node: NodeId, deadlineMs: number, staleReason: string | undefined): Promise<Result>;
}

/** An attempt that was made without `Router.run`. @internal */
export interface FailedAttempt {
  readonly route: Route;
  readonly beganMs: number;
  readonly error: unknown;
}

/** An answer, and the route that led to it. */
interface Answered<Result> {
  readonly result: Result;
  readonly route: Route;
}

/** Sends each request to a node that can answer it, and retries what may be retried. */
export class Router {
  /** The writes that wait for a primary. @internal */
  readonly held: HeldWrites;
  /** The same for the reads that must be current. They have limits of their own, so that they displace no write. */
  readonly #heldReads: HeldWrites;
  readonly #options: RouterOptions;
  readonly #retry: Required<RetryOptions>;
  readonly #clock: Clock;
  readonly #hanging: HangingNodes;
  readonly #startedMs: number;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#retry = resolveRetryOptions(options.retry);
    this.#clock = options.clock ?? systemClock;
    this.#hanging = new HangingNodes(this.#clock);
    this.#startedMs = this.nowMs();
    const epochOf = (partition: number): number | undefined => this.cluster.map()?.table[partition]?.epoch;
    this.held = new HeldWrites(() => this.nowMs(), epochOf);
    this.#heldReads = new HeldWrites(() => this.nowMs(), epochOf);
  }

  /** Whether `work` has ended within `ms`. A rejection is passed on. */
  endsWithin(ms: number, work: Promise<unknown>): Promise<boolean> {
    return within(ms, work, this.#clock);
  }

  /** Current time in milliseconds, on the clock that times the requests. */
  nowMs(): number {
    return nowMs(this.#clock);
  }

  /** Waits on that clock. */
  pause(ms: number): Promise<void> {
    return sleep(this.#clock, ms);
  }

  get cluster(): ClusterView {
    return this.#options.cluster;
  }

  /** The partition of a space. */
  partitionOf(space: SpaceId): number {
    return this.#options.partitionOf(space);
  }

  /** Whether this node has a replica on its current disk. A node that belongs to no cluster has all partitions. */
  hasReplica(partition: number): boolean {
    const map = this.cluster.map();
    const placement = map?.table[partition];
    return (
      map === undefined ||
      (placement !== undefined &&
        replicasOf(placement).includes(this.#options.self) &&
        this.cluster.hasKnownDisk?.() !== false)
    );
  }

  /** Another node with a replica that can be reached. */
  aliveReplica(partition: number): NodeId | undefined {
    const { self, cluster } = this.#options;
    const placement = cluster.map()?.table[partition];
    return placement && replicasOf(placement).find((node) => node !== self && cluster.isAlive(node));
  }

  /** Why this node may not act for a partition of which it is the primary. */
  get whyNotLeading(): string {
    const { self, cluster } = this.#options;
    return whyNotLeading({
      self,
      isInMinorityMode: cluster.isInMinorityMode?.() === true,
      hasQuorum: cluster.hasQuorum?.() === true,
    });
  }

  /** Where a request should go, from the current knowledge of this node. */
  chooseRoute(
    partition: number,
    operation: 'write' | 'read',
    consistency: Consistency,
    failed?: ReadonlySet<NodeId>,
    lags = false,
  ): Route {
    const { self, cluster } = this.#options;
    // Where a write goes depends only on the map and on who is alive.
    const isRead = operation === 'read';
    return chooseRoute({
      map: cluster.map(),
      joined: cluster.clusterId() !== undefined,
      self,
      partition,
      operation,
      consistency,
      leads: isRead && cluster.leads(partition),
      hasReplica: isRead && this.hasReplica(partition),
      lags,
      hasFailedHere: failed?.has(self) === true,
      isInMinorityMode: isRead && cluster.isInMinorityMode?.() === true,
      hasQuorum: isRead && cluster.hasQuorum?.() === true,
      isAlive: (node) => failed?.has(node) !== true && cluster.isAlive(node),
    });
  }

  /** Where the outcome of requests is reported. */
  get metrics(): RoutingMetrics | undefined {
    return this.#options.metrics;
  }

  /** Reports where requests were answered. */
  count(operation: OperationName, route: Route, requests = 1): void {
    this.#options.metrics?.routed(operation, 'staleReason' in route ? 'fallback' : routeLabels[route.kind], requests);
  }

  /**
   * @throws EngramError the error of the last node that was asked; `unavailable` with `retryAfterMs` when no node can
   *   answer; `not_primary` with the right node when the request must be forwarded but may not be.
   */
  async run<Result>(work: RoutedRequest<Result>): Promise<Result> {
    const partition = this.partitionOf(work.space);
    const beganMs = work.attempted?.beganMs ?? this.nowMs();
    const endsAtMs = beganMs + work.budgetMs;
    // A proxy without health checks sends writes as soon as the port is open, and cannot repeat a refused item of a batch.
    const isStarting = beganMs - this.#startedMs < startMs && this.cluster.map() === undefined;
    let failed = nobody;
    let redirectTo: NodeId | undefined;
    let behind: EngramError | undefined;
    let mayHaveHappened = false;
    let hold = work.kind === 'write' ? this.held.begin(partition, work.budgetMs, work.bytes, beganMs) : undefined;
    for (let tries = 1, { attempted } = work; ; attempted = undefined) {
      const route: Route =
        redirectTo === undefined
          ? (attempted?.route ?? this.#routeOf(work, partition, failed))
          : { kind: 'remote', node: redirectTo };
      redirectTo = undefined;
      try {
        if (attempted) throw attempted.error;
        const answer = await this.#follow(route, work, partition, endsAtMs, failed);
        this.count(work.operation, answer.route);
        hold?.end('written');
        if (work.mustBeCurrent && !('staleReason' in answer.route)) this.#heldReads.written(partition);
        return answer.result;
      } catch (thrown) {
        // If a node refused because it lacks writes of the client, that error is more useful than "no node can be
        // reached".
        const error = route.kind === 'unavailable' && behind !== undefined ? behind : thrown;
        mayHaveHappened ||= error instanceof EngramError && error.details['indeterminate'] === true;
        const failsHere = route.kind === 'local' && lacksIndex(error) && !failed.has(this.#options.self);
        const asked = route.kind === 'remote' ? route.node : failsHere ? this.#options.self : undefined;
        const isCurrent = work.mustBeCurrent?.() === true;
        if (
          asked !== undefined &&
          !isCurrent &&
          work.mayForward &&
          work.kind === 'read' &&
          mayAskAnother(error) &&
          !this.#isFinal(error, asked, partition) &&
          this.nowMs() < endsAtMs
        ) {
          // The loop ends, because each round excludes one more node.
          failed = new Set([...failed, asked]);
          if (isBehind(error) || lacksIndex(error)) behind = error;
          this.#options.metrics?.routeRetried();
          continue;
        }
        const awaitsPrimary = isCurrent && lacksPrimary(error, route.kind === 'remote');
        if (awaitsPrimary) hold ??= this.#heldReads.begin(partition, work.budgetMs, undefined, beganMs);
        // Where a majority can be reached, a partition soon has a primary again.
        const mayWait = work.kind === 'write' ? mayHold(error) : awaitsPrimary && this.#mayFailOver(partition);
        const isHeld = mayWait && (isStarting || this.cluster.hasQuorum?.() === true);
        const waitMs = pauseMs(tries, this.#options.random, this.#retry, isHeld ? holdPauseMaxMs : Infinity);
        const again =
          work.mayForward &&
          mayTryAgain(error, work.idempotent, route.kind === 'remote') &&
          work.caller?.signal?.aborted !== true &&
          (tries < this.#retry.triesMax || (isHeld && hold?.allows(waitMs) === true));
        if (!again || this.nowMs() + waitMs >= endsAtMs) {
          this.count(work.operation, route);
          hold?.end(isWithoutPrimary(error) ? 'no-primary' : 'refused');
          const last = this.#lastError(error, work, mayHaveHappened);
          // A client that forbids forwarding is told the right node instead.
          const isRedirect = !work.mayForward && route.kind === 'remote';
          throw awaitsPrimary && !isRedirect ? withWayOut(last as EngramError, work.space) : last;
        }
        tries += 1;
        failed = nobody;
        redirectTo = this.#redirectTarget(error, route);
        this.#options.metrics?.routeRetried();
        // A request that no node can answer under this map may succeed under the next one.
        await (this.cluster.mapChanged?.(waitMs) ?? sleep(this.#clock, waitMs));
      }
    }
  }

  #mayFailOver(partition: number): boolean {
    return this.hasReplica(partition) || this.aliveReplica(partition) !== undefined;
  }

  #routeOf<Result>(work: RoutedRequest<Result>, partition: number, failed: ReadonlySet<NodeId>): Route {
    const route = this.chooseRoute(partition, work.kind, work.consistency, failed, work.lags?.());
    return 'staleReason' in route && work.mustBeCurrent?.() === true ? currentOnly(route) : route;
  }

  /** Takes a route. The answer may come by another one if a node hangs. */
  async #follow<Result>(
    route: Route,
    work: RoutedRequest<Result>,
    partition: number,
    endsAtMs: number,
    failed: ReadonlySet<NodeId>,
  ): Promise<Answered<Result>> {
    switch (route.kind) {
      case 'local':
        return { result: await work.local(route.staleReason), route };
      case 'remote': {
        if (!work.mayForward) throw this.#elsewhere(route.node, work.space, partition);
        const leftMs = Math.max(0, endsAtMs - this.nowMs());
        if (work.kind === 'write') return { result: await work.remote(route.node, leftMs, undefined), route };
        if (work.mustBeCurrent?.() === true)
          return { result: await this.#askPrimary(route.node, work, partition, leftMs), route };
        // The primary gets only half of the time if the local replica can answer the read after a timeout. A
        // linearizable one is refused as unavailable then.
        const hasOtherEnd = this.hasReplica(partition) || work.consistency === 'linearizable';
        const answer = work
          .remote(route.node, hasOtherEnd ? leftMs / 2 : leftMs, route.staleReason)
          .then((result): Answered<Result> => ({ result, route }));
        return this.#hanging.firstAnswer(route.node, answer, () => {
          const others = new Set([...failed, route.node]);
          this.#options.metrics?.routeRetried();
          const next = this.chooseRoute(partition, 'read', work.consistency, others, work.lags?.());
          // Its node is alive, as far as anybody knows.
          const staleReason = `${route.node} does not respond`;
          return this.#follow(
            'staleReason' in next ? { ...next, staleReason } : next,
            work,
            partition,
            endsAtMs,
            others,
          );
        });
      }
      case 'unavailable':
        throw new EngramError(
          'unavailable',
          `Cannot ${work.kind === 'write' ? 'write to' : 'read'} space ${work.space}: ${route.reason}.`,
          {
            hint:
              work.kind === 'write' && this.cluster.isInMinorityMode?.() === true
                ? `Nothing was changed. This node is in minority mode, so it can only forward writes: send them to another node. ${minorityModeHint}`
                : 'Nothing was changed. Try again in a moment, on any node. If the error persists, look for dead nodes with `engram members`.',
            details: { space: work.space, partition, retryAfterMs: route.retryAfterMs },
          },
        );
    }
  }

  /** No other replica may answer, so the read waits until another node is the primary, or this one has lost the majority. */
  #askPrimary<Result>(node: NodeId, work: RoutedRequest<Result>, partition: number, leftMs: number): Promise<Result> {
    const epochOf = (): number | undefined => this.cluster.map()?.table[partition]?.epoch;
    const epoch = epochOf();
    // The refusal must reach the client within its time limit.
    return answerUnless(this.#clock, work.remote(node, leftMs * 0.9, undefined), () => {
      if (epochOf() !== epoch) return notCurrent(work.space, `its primary changed before ${node} responded`);
      if (this.cluster.hasQuorum?.() !== false) return undefined;
      return notCurrent(work.space, `${node} does not respond, and this node reaches no majority of the cluster`);
    });
  }

  /** The error for the client after several attempts. The last error alone may be misleading. */
  #lastError<Result>(error: unknown, { mayForward, space }: RoutedRequest<Result>, mayHaveHappened: boolean): unknown {
    if (!(error instanceof EngramError)) return error;
    const { code, message, details } = error;
    // The refusing node names the primary, but that node was just asked and refused, too.
    const isDisputed = code === 'not_primary' && mayForward;
    if (!isDisputed && (!mayHaveHappened || details['indeterminate'] === true)) return error;
    return new EngramError(
      isDisputed ? 'unavailable' : code,
      isDisputed ? `The nodes do not agree yet on the primary of space ${space}.` : message,
      {
        hint: mayHaveHappened ? repeatHint : 'Try again in a moment, on any node; nothing was changed.',
        details: { ...details, ...(mayHaveHappened && { indeterminate: true }) },
        cause: error,
      },
    );
  }

  /** Writes that the primary lacks are in no other valid replica either, so asking further nodes would waste time. */
  #isFinal(error: unknown, from: NodeId, partition: number): boolean {
    return isBehind(error) && this.cluster.map()?.table[partition]?.primary === from;
  }

  /**
   * The node to ask next after a refusal. The refusing node may know a newer map, so this is the node that it names,
   * if that node belongs to the cluster.
   */
  #redirectTarget(error: unknown, route: Route): NodeId | undefined {
    if (!(error instanceof EngramError) || error.code !== 'not_primary') return undefined;
    const { self, cluster } = this.#options;
    const { node } = error.details;
    if (!isNodeId(node) || node === self || (route.kind === 'remote' && node === route.node)) return undefined;
    return cluster.map()?.roster.some(({ id }) => id === node) === true && cluster.isAlive(node) ? node : undefined;
  }

  #elsewhere(node: NodeId, space: SpaceId, partition: number): EngramError {
    const address = this.#options.addressOf(node);
    const where = address === undefined ? node : `${node} at ${address}`;
    return new EngramError(
      'not_primary',
      `Space ${space} is served by ${where}. This request must not be forwarded, so it was not executed.`,
      {
        hint: `Send the request to ${where}, or allow forwarding.`,
        details: {
          node,
          space,
          ...(address === undefined ? {} : { address }),
          epoch: this.cluster.map()?.table[partition]?.epoch,
        },
      },
    );
  }
}

function isBehind(error: unknown): error is EngramError {
  return error instanceof EngramError && error.code === 'copy_behind';
}
