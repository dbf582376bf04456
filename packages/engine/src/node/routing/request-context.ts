import { EngramError, type NodeId, type SpaceId } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { partialHeader, sessionHeader } from '@engram/rpc/internal/headers';
import type { Durability, Engine } from '../engine/index.js';
import type { EarlierPatterns } from '../patterns/consolidator.js';
import { clientHeader, ownRequest, provisionalHeader, readForwarded } from '../requests/forwarded.js';
import type { ForwardedCall, PeerRequests } from '../requests/peer-requests.js';
import {
  checkLinearizable,
  doubtsOf,
  isStaleMiss,
  isUnreadable,
  notConfirmed,
  outwait,
  outwaitDoubts,
  readLinearizably,
  unconfirmed,
  unreadablePartitions,
  whyBehind,
  writeLinearizably,
  type ReadTarget,
} from './confirmed-reads.js';
import { notCurrent } from './current-reads.js';
import type { BatchWindow } from './batch-window.js';
import type { RecallSearch } from './recall-search.js';
import { isWithoutPrimary } from './retry.js';
import { ClientSession } from './session-token.js';
import type { Caller, ReadOptions } from './operations.js';
import { consistencies, type Consistency } from './route.js';
import type { Router, RoutedRequest } from './router.js';

/** With the value 1, the client gets the address of the right node (421) instead of a forwarded answer. */
export const noForwardHeader = 'x-engram-no-forward';
/** Which replicas may answer a read: `primary`, `any` or `linearizable`. */
export const consistencyHeader = 'x-engram-consistency';

/** The functions of the engine that the router uses. */
export type LocalEngine = Pick<
  Engine,
  | 'nodeId'
  | 'recallTimeoutMs'
  | 'store'
  | 'storeBatch'
  | 'forget'
  | 'erasure'
  | 'get'
  | 'list'
  | 'recall'
  | 'spaces'
  | 'space'
  | 'patterns'
  | 'setSpacePolicy'
  | 'listConflicts'
  | 'decideConflict'
  | 'newMemoryId'
  | 'withoutPrimary'
> &
  Partial<Pick<Engine, 'erasure'>> &
  Partial<Pick<Engine, 'catalog' | 'unconfirmed'>> & {
    /** Absent for an engine that repairs nothing. */
    readonly repairs?: {
      /** Runs a read, and again if it has met a damaged memory that could be repaired. */
      whole<Result>(space: SpaceId, read: () => Result | Promise<Result>): Promise<Result>;
    };
  };

export interface OperationsParts {
  readonly engine: LocalEngine;
  readonly router: Router;
  readonly requests: PeerRequests;
  readonly recalls: RecallSearch;
  readonly gossipedPatterns?: ((space: SpaceId) => EarlierPatterns | undefined) | undefined;
  /** Waits until the primary has the writes to a space that only other nodes have. Returns the nodes that may still have some. */
  readonly collect?:
    | ((space: SpaceId, primary: NodeId | undefined, waitMs: number) => Promise<readonly NodeId[]>)
    | undefined;
  /** Time limit in milliseconds for a request without a deadline. */
  readonly budgetMs: number;
  /** How long a read waits until the local replica has the writes of the client, in milliseconds. */
  readonly sessionWaitMs: number;
  readonly batchWindow: BatchWindow;
}

export type Terms = Pick<RoutedRequest<unknown>, 'operation' | 'kind' | 'space'> &
  Partial<Pick<RoutedRequest<unknown>, 'consistency' | 'idempotent' | 'budgetMs' | 'lags' | 'bytes' | 'attempted'>> &
  Pick<ReadTarget, 'id'> &
  Pick<ReadOptions, 'current'>;
export type LocalAndRemote<Result> = Pick<RoutedRequest<Result>, 'local' | 'remote'>;

/** Why a node without a replica answers a read. */
export const noReplica = 'no replica of it responds';
const notHandedOver = 'writes that this node has accepted are on their way to the primary';

/** What the headers of one request say, and what its reads and writes add to them: the session, and why it may be stale. */
export class RequestContext {
  readonly parts: OperationsParts;
  readonly caller: Caller;
  /** A request is forwarded at most once. One that was forwarded is answered here or refused. */
  readonly mayForward: boolean;
  /** Whether it comes from a client, and not from a node. */
  readonly isOfClient: boolean;
  readonly consistency: Consistency;
  readonly #session: ClientSession;
  #staleReason: string | undefined;

  /**
   * @throws EngramError `invalid_argument` for a request that a node of another cluster forwarded, for an unknown
   *   consistency, and for a session token that is invalid or belongs to another cluster.
   */
  constructor(parts: OperationsParts, caller: Caller) {
    this.parts = parts;
    this.caller = caller;
    const header = (name: string): string | undefined => caller.header(name);
    const isForwarded = readForwarded(header, parts.router.cluster.clusterId()) !== undefined;
    this.mayForward = !isForwarded && caller.header(noForwardHeader) !== '1';
    this.isOfClient = !isForwarded && caller.header(clientHeader) !== ownRequest;
    this.consistency = consistencyOf(caller.header(consistencyHeader));
    this.#session = new ClientSession(parts.router.cluster, caller.header(sessionHeader));
  }

  get session(): string | undefined {
    return this.#session.token;
  }

  get staleReason(): string | undefined {
    return this.#staleReason;
  }

  /** Notes why the answer may miss the latest writes. */
  mayBeStale(reason: string): void {
    this.#staleReason ??= reason;
  }

  /** Whether the client has shown a write to the partition of the space, which the answer must then reflect. */
  mustSeeWrites(space: SpaceId): boolean {
    return this.#session.covers(this.parts.router.partitionOf(space));
  }

  /** Whether a read is refused rather than answered with what may be stale. */
  mustBeCurrent(terms: Terms): boolean {
    return (
      terms.current === true &&
      this.consistencyFor(terms) === 'primary' &&
      this.parts.engine.withoutPrimary?.isAvailable(terms.space) !== true
    );
  }

  /**
   * Reads from one space. The node that answers has all writes of the client to the space, or refuses. Only a node
   * that has every write may answer that something does not exist.
   */
  read<Result>(terms: Terms, given: LocalAndRemote<Result>): Promise<Result> {
    const { space } = terms;
    const partition = this.parts.router.partitionOf(space);
    const answered = async (staleReason: string | undefined, read: () => Promise<Result>): Promise<Result> => {
      if (staleReason !== undefined && this.mustBeCurrent(terms)) throw notCurrent(space, staleReason);
      const result = await readMaybeStale(staleReason, space, read);
      // It says more than the reason of a replica that was asked instead of its primary.
      this.#staleReason = staleReason ?? this.#staleReason;
      return result;
    };
    const consistency = this.consistencyFor(terms);
    if (consistency === 'linearizable') checkLinearizable(this.parts);
    // The primary does not know the writes that wait for it.
    else if (
      this.parts.engine.withoutPrimary?.isWaiting(space) === true &&
      this.parts.router.hasReplica(partition) &&
      !this.mustBeCurrent(terms)
    )
      return answered(notHandedOver, async () => {
        if (this.#session.covers(partition)) await this.#awaitSessionHere(terms, partition);
        return given.local(notHandedOver);
      });
    const hasWritten = this.#session.covers(partition);
    const needsProof = hasWritten || consistency === 'linearizable';
    const hasDoubts = (): boolean => doubtsOf(this.parts, terms).length > 0;
    // All attempts share one wait.
    let waitUntilMs: number | undefined;
    const afterWaiting = async (routeReason: string | undefined): Promise<Result> => {
      const untilMs = (waitUntilMs ??= this.#waitUntilMs(terms.budgetMs));
      if (hasWritten && !(await this.#session.waitUntilCurrent(partition, untilMs - this.parts.router.nowMs())))
        throw this.#session.behind(space, partition);
      if (consistency === 'linearizable')
        return readLinearizably(this.parts, terms, untilMs, () => given.local(undefined));
      const staleReason = await this.#staleReasonAfterWait(terms, routeReason, untilMs);
      return answered(staleReason, async () => given.local(staleReason));
    };
    const local = (routeReason: string | undefined): Promise<Result> => {
      if (needsProof || hasDoubts()) return afterWaiting(routeReason);
      const reason = routeReason ?? (consistency === 'any' ? whyBehind(this.parts, partition) : undefined);
      return answered(reason, async () => given.local(reason));
    };
    const remote: LocalAndRemote<Result>['remote'] = (node, deadlineMs, staleReason) =>
      answered(staleReason, () => given.remote(node, deadlineMs, staleReason));
    const ways = consistency === 'any' ? this.#checkingMisses(terms, { local, remote }) : { local, remote };
    // A request that was forwarded to this node must be answered here, so this node can only wait.
    const lags =
      this.mayForward && (hasWritten || (terms.id !== undefined && hasDoubts()))
        ? () => (hasWritten && this.#session.isBehind(partition)) || hasDoubts()
        : undefined;
    // Copying the terms would cost more than the rest of a default read.
    const isPlain = lags === undefined && consistency === (terms.consistency ?? this.consistency);
    const answer = this.run(isPlain ? terms : { ...terms, consistency, lags }, this.#repairing(space, ways));
    if (needsProof) return answer;
    return answer.catch((error: unknown) => {
      if (!this.#answersWithoutReplica(terms, error)) throw error;
      return answered(noReplica, async () => given.local(noReplica));
    });
  }

  /**
   * Waits until a replica with provisional writes shows the writes of the client. A memory whose own write waits needs no
   * proof, because no other node can show that write.
   *
   * @throws EngramError `copy_behind`
   */
  async #awaitSessionHere(terms: Terms, partition: number): Promise<void> {
    const { space, id } = terms;
    if (id !== undefined && this.parts.engine.withoutPrimary?.hasWaitingWrite(space, id) === true) return;
    const untilMs = this.#waitUntilMs(terms.budgetMs);
    if (!(await this.#session.waitUntilCurrent(partition, untilMs - this.parts.router.nowMs())))
      throw this.behindError(space);
    // Later entries may stay in doubt for as long as this node is cut off.
    const lastSeq = this.#session.lastSeq(partition);
    const hidden = doubtsOf(this.parts, terms).filter(({ origin }) => origin.seq <= lastSeq);
    if ((await outwait(this.parts, partition, hidden, untilMs)).length > 0) throw this.behindError(space);
  }

  /** Only reads of memories can be linearizable. */
  consistencyFor({ operation, consistency = this.consistency }: Pick<Terms, 'operation' | 'consistency'>): Consistency {
    return consistency !== 'linearizable' || ['get', 'list', 'recall'].includes(operation) ? consistency : 'primary';
  }

  /** Waits for writes that are in doubt, if the answer is to include them. Returns why the local replica may be stale then. */
  async #staleReasonAfterWait(
    terms: Terms,
    routeReason: string | undefined,
    untilMs: number,
  ): Promise<string | undefined> {
    const { space, id } = terms;
    const consistency = this.consistencyFor(terms);
    const partition = this.parts.router.partitionOf(space);
    const hasWritten = this.#session.covers(partition);
    const doubts = doubtsOf(this.parts, terms);
    const waits = hasWritten || isUnreadable(doubts) || (routeReason === undefined && consistency !== 'any');
    const isSure = doubts.length === 0 || (waits && (await outwaitDoubts(this.parts, terms, untilMs)));
    if (!isSure && hasWritten) throw this.#session.behind(space, partition);
    // The memory may have been forgotten.
    if (!isSure && id !== undefined) throw unconfirmed(space, notConfirmed);
    // Another node may have become primary during a wait.
    const route = this.parts.router.chooseRoute(partition, 'read', consistency);
    const reason = routeReason ?? (route.kind === 'local' ? route.staleReason : 'another node leads it by now');
    if (reason !== undefined) return reason;
    if (!isSure) return notConfirmed;
    return consistency === 'any' ? whyBehind(this.parts, partition) : undefined;
  }

  /** Under load a follower is often a little behind. The primary is then asked for what the follower does not find. */
  #checkingMisses<Result>(terms: Terms, ways: LocalAndRemote<Result>): LocalAndRemote<Result> {
    if (!this.mayForward) return ways;
    const { router } = this.parts;
    const local = async (reason: string | undefined): Promise<Result> => {
      try {
        return await ways.local(reason);
      } catch (error) {
        const route = isStaleMiss(error) && router.chooseRoute(router.partitionOf(terms.space), 'read', 'primary');
        if (!route || route.kind !== 'remote' || route.staleReason !== undefined) throw error;
        return ways.remote(route.node, (terms.budgetMs ?? this.budgetMs()) / 2, undefined);
      }
    };
    return { ...ways, local };
  }

  /** A node without a replica has at most its own provisional writes. For a space that is `available`, those are better than nothing. */
  #answersWithoutReplica({ operation, space }: Terms, error: unknown): boolean {
    const { router, engine } = this.parts;
    return (
      this.mayForward &&
      isWithoutPrimary(error) &&
      !router.hasReplica(router.partitionOf(space)) &&
      engine.withoutPrimary?.isAvailable(space) === true &&
      (operation === 'recall' || (operation === 'get' && engine.withoutPrimary.isWaiting(space)))
    );
  }

  /** A local read that meets a damaged memory is repeated once another replica has supplied it. */
  #repairing<Result>(space: SpaceId, ways: LocalAndRemote<Result>): LocalAndRemote<Result> {
    const { repairs } = this.parts.engine;
    return repairs ? { ...ways, local: (reason) => repairs.whole(space, () => ways.local(reason)) } : ways;
  }

  /** The partitions whose local replica still lacks writes of the client after the wait, or cannot hide others. */
  async behind(partitions: readonly number[], timeoutMs: number | undefined): Promise<ReadonlySet<number>> {
    const untilMs = this.#waitUntilMs(this.budgetMs(timeoutMs));
    const waitMs = untilMs - this.parts.router.nowMs();
    const lagging = partitions.filter(
      (partition) => this.#session.isBehind(partition) && this.parts.router.hasReplica(partition),
    );
    const late = await Promise.all(
      lagging.map(async (partition) => ((await this.#session.waitUntilCurrent(partition, waitMs)) ? [] : [partition])),
    );
    const mustKnow = (partition: number): boolean => this.#session.covers(partition);
    return new Set([...late.flat(), ...(await unreadablePartitions(this.parts, partitions, mustKnow, untilMs))]);
  }

  /** The refusal of a read from a replica that lacks writes of the client. */
  behindError(space: SpaceId): EngramError {
    return this.#session.behind(space, this.parts.router.partitionOf(space));
  }

  /** The wait ends early enough for a refusal to arrive within the time limit. */
  #waitUntilMs(budgetMs: number = this.budgetMs()): number {
    return this.parts.router.nowMs() + Math.min(this.parts.sessionWaitMs, budgetMs * 0.9);
  }

  run<Result>(
    terms: Terms,
    { local, remote }: LocalAndRemote<Result>,
    budgetMs = terms.budgetMs ?? this.budgetMs(),
  ): Promise<Result> {
    const { operation, kind, space, consistency = this.consistency, idempotent = true, lags, bytes, attempted } = terms;
    const [mayForward, caller] = [this.mayForward, this.caller];
    const isLinearizableWrite = kind === 'write' && consistency === 'linearizable';
    if (isLinearizableWrite) checkLinearizable(this.parts);
    return this.parts.router.run({
      operation,
      kind,
      space,
      consistency,
      idempotent,
      mayForward,
      budgetMs,
      caller,
      lags,
      bytes,
      attempted,
      mustBeCurrent: terms.current === true ? () => this.mustBeCurrent(terms) : undefined,
      local: isLinearizableWrite ? () => writeLinearizably(this.parts, terms, () => local(undefined)) : local,
      remote,
    });
  }

  budgetMs(ms: number = this.parts.budgetMs): number {
    return Math.min(ms, this.caller.remainingMs());
  }

  /** The session token is forwarded: the other node waits for the writes of the client, or refuses. */
  reading(deadlineMs: number, staleReason: string | undefined, wanted = this.consistency): ForwardedCall {
    // A replica that answers instead of its primary must not require the primary either.
    const consistency = staleReason === undefined ? wanted : 'any';
    return this.#call(
      deadlineMs,
      true,
      (name) => (name === consistencyHeader ? consistency : this.caller.header(name)),
      (header) => void (this.#staleReason ??= header(partialHeader)),
    );
  }

  /** The session token is not forwarded, because a write does not depend on earlier writes of the client. */
  writing(deadlineMs: number, idempotent: boolean, isProvisional = false): ForwardedCall {
    return this.#call(
      deadlineMs,
      idempotent,
      (name) => {
        if (name === provisionalHeader) return isProvisional ? '1' : undefined;
        if (name === consistencyHeader) return this.consistency === 'linearizable' ? this.consistency : undefined;
        return name === sessionHeader ? undefined : this.caller.header(name);
      },
      (header) => this.#session.mergeToken(header(sessionHeader)),
    );
  }

  #call(
    deadlineMs: number,
    idempotent: boolean,
    header: ForwardedCall['header'],
    onAnswer: NonNullable<ForwardedCall['onAnswer']>,
  ): ForwardedCall {
    const { requestId, signal } = this.caller;
    return { header, deadlineMs, requestId, idempotent, signal, onAnswer };
  }

  /** Adds the position of the write to the session. */
  wrote<Written extends { readonly durability: Durability }>(written: Written): Written {
    const { token } = written.durability;
    if (token !== undefined) this.#session.recordWrite(token);
    return written;
  }
}

/** A replica that may lack the latest writes must not report that something does not exist. */
export async function readMaybeStale<Result>(
  staleReason: string | undefined,
  space: SpaceId,
  read: () => Promise<Result>,
): Promise<Result> {
  try {
    return await read();
  } catch (error) {
    if (staleReason === undefined) throw error;
    if (!(error instanceof EngramError) || (error.code !== 'memory_not_found' && error.code !== 'space_not_found'))
      throw error;
    throw new EngramError(
      'unavailable',
      `It was not found in the only replica of space ${space} that can be read, which may lack the latest writes: ${staleReason}.`,
      {
        hint: 'Try again in a moment; a replica that has every write becomes the primary.',
        cause: error,
        details: { space },
      },
    );
  }
}

function consistencyOf(value: string | undefined): Consistency {
  if (value === undefined) return 'primary';
  const known = consistencies.find((one) => one === value);
  if (known !== undefined) return known;
  throw new EngramError(
    'invalid_argument',
    `${consistencyHeader} is ${describeValue(value)}; it must be primary, any or linearizable.`,
    { details: { field: consistencyHeader } },
  );
}
