/** Routes writes: to the primary, or to a node that accepts them provisionally while there is none. */
import { EngramError, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { MemoryDraft } from '@engram/memory';
import {
  checkCorrection,
  completeDraft,
  correctedVersion,
  keyOf,
  noVersion,
  slotOfKey,
  versionZero,
} from '@engram/memory/internal/node';
import { oncePerSpace } from '../engine/batch-parts.js';
import { itemKey, optionsOfItems } from '../engine/idempotency-key.js';
import type { BatchResult, Durability, StoreResult, WriteOptions } from '../engine/index.js';
import { isIndeterminate, refusal } from '../engine/refusals.js';
import type { WithoutPrimary } from '../engine/without-primary.js';
import { hasKey, isRepeatable } from '../keyed/keyed-writes.js';
import { ackMessage } from '../messages/ack-levels.js';
import { storeResultOf } from '../messages/from-message.js';
import { draftMessage } from '../messages/to-message.js';
import { refusedLater } from '../requests/forward-failures.js';
import { provisionalHeader } from '../requests/forwarded.js';
import { retryAgeHeader, retryAgeOf } from '../requests/retry-age.js';
import { checkLinearizable, isFinding } from './confirmed-reads.js';
import type { OperationName } from './operation-names.js';
import { isWithoutPrimary, mayTryAgain } from './retry.js';
import type { Route } from './route.js';
import type { FailedAttempt } from './router.js';
import type { RequestContext, LocalAndRemote, LocalEngine, Terms } from './request-context.js';

/** How long a write that may be provisional looks for a primary that is not expected to take over soon. */
const briefWaitMs = 300;

/** How a write happens on this node, on another one, and on this one without its primary. */
interface WriteWays<Result> {
  local(): Promise<Result>;
  /** Undefined for a write that needs its primary under every policy. */
  readonly provisional: ((replica: WithoutPrimary) => Promise<Result>) | undefined;
  remote(node: NodeId, deadlineMs: number, isProvisional: boolean): Promise<Result>;
}

export function store(
  context: RequestContext,
  operation: OperationName,
  given: MemoryDraft,
  options: WriteOptions,
  budgetMs: number,
): Promise<StoreResult> {
  const draft = repeatableDraft(context, given, options);
  return storeDraft(context, operation, draft, withRetryAge(context, options), budgetMs, draft !== given);
}

/** The options of a request that its sender may have marked as a retry. */
function withRetryAge(context: RequestContext, options: WriteOptions): WriteOptions {
  const ageMs = retryAgeOf(context.caller, context.isOfClient);
  return ageMs === undefined ? options : asRetry(context, options, context.parts.router.nowMs() - ageMs);
}

/** The options for the attempts after one that began at `beganMs`, and may have succeeded. */
function asRetry({ parts: { router } }: RequestContext, options: WriteOptions, beganMs: number): WriteOptions {
  return options.retryAgeMs ? options : { ...options, retryAgeMs: () => router.nowMs() - beganMs };
}

/**
 * Gives the memory its id here, unless the client has named an id or a key. A write whose outcome is unknown can then be sent to the
 * next primary, or be taken provisionally, and is stored once.
 */
function repeatableDraft(context: RequestContext, draft: MemoryDraft, { idempotencyKey }: WriteOptions): MemoryDraft {
  if (draft.id !== undefined || idempotencyKey !== undefined || hasKey(draft)) return draft;
  return { ...draft, id: context.parts.engine.newMemoryId() };
}

/** For a memory that got its id here: only an earlier attempt of the same request can have stored it. */
function asNew<Result extends BatchResult>(result: Result): Result {
  return result.outcome === 'already-stored' ? { ...result, outcome: 'stored' } : result;
}

/**
 * Nearly every write succeeds at its first attempt. So that one is made directly, and what retries need is only set up after it
 * has failed.
 *
 * @param draft Has an id, unless it is a put or `options` have an idempotency key.
 * @param isNew Whether it got that id here.
 */
async function storeDraft(
  context: RequestContext,
  operation: OperationName,
  draft: MemoryDraft,
  options: WriteOptions,
  budgetMs: number,
  isNew = false,
): Promise<StoreResult> {
  const { engine, router } = context.parts;
  const { space } = draft;
  const partition = router.partitionOf(space);
  const route = directRoute(context, space, partition);
  let attempted: FailedAttempt | undefined;
  if (route !== undefined) {
    const beganMs = router.nowMs();
    try {
      const result =
        route.kind === 'remote'
          ? await forwardStore(context, route.node, draft, options, Math.max(0, budgetMs), false)
          : context.wrote(await engine.store(draft, options));
      router.count(operation, route);
      router.held.written(partition);
      return isNew ? asNew(result) : result;
    } catch (error) {
      attempted = { route, beganMs, error };
    }
  }
  const result = await storeWithRetries(
    context,
    { operation, kind: 'write', space, budgetMs, attempted },
    draft,
    options,
  );
  return isNew ? asNew(result) : result;
}

/** The route of a first attempt that only goes to the primary, with the whole time limit. Undefined if `write` has more to do. */
function directRoute(context: RequestContext, space: SpaceId, partition: number): Route | undefined {
  const { engine, router } = context.parts;
  if (context.consistency === 'linearizable' || isHandedIn(context) || engine.withoutPrimary?.accepts(space) === true)
    return undefined;
  const route = router.chooseRoute(partition, 'write', 'primary');
  if (route.kind === 'local') return route;
  return route.kind === 'remote' && context.mayForward && router.cluster.hasQuorum?.() !== false ? route : undefined;
}

function storeWithRetries(
  context: RequestContext,
  terms: Terms,
  draft: MemoryDraft,
  given: WriteOptions,
): Promise<StoreResult> {
  const { attempted } = terms;
  let options = attempted && isIndeterminate(attempted.error) ? asRetry(context, given, attempted.beganMs) : given;
  const attempt = async (send: () => Promise<StoreResult>): Promise<StoreResult> => {
    const beganMs = context.parts.router.nowMs();
    try {
      return await send();
    } catch (error) {
      if (isIndeterminate(error)) options = asRetry(context, options, beganMs);
      throw error;
    }
  };
  return write(context, { ...terms, idempotent: isRepeatable(draft, given), bytes: () => bytesOf(draft) }, given, {
    local: () => attempt(async () => context.wrote(await context.parts.engine.store(draft, options))),
    provisional:
      hasKey(draft) || given.ifVersion !== undefined ? undefined : (replica) => replica.store(draft, options),
    remote: (node, deadlineMs, isProvisional) =>
      attempt(() => forwardStore(context, node, draft, options, deadlineMs, isProvisional)),
  });
}

async function forwardStore(
  context: RequestContext,
  node: NodeId,
  draft: MemoryDraft,
  options: WriteOptions,
  deadlineMs: number,
  isProvisional: boolean,
): Promise<StoreResult> {
  const { ack, idempotencyKey, retryAgeMs } = options;
  const ifVersion = options.ifVersion === null ? noVersion : options.ifVersion;
  // Validates the draft like the engine does, with a placeholder id, so that an invalid one is refused without a request to
  // another node.
  const corrected = correctedVersion(draft);
  if (corrected) checkCorrection(draft, corrected, options);
  else
    completeDraft(
      draft,
      hasKey(draft) ? versionZero(slotOfKey(keyOf(draft))) : (draft.id ?? ('unnamed' as MemoryId)),
      0,
    );
  const request = { draft: draftMessage(draft), ack: ackMessage(ack), idempotencyKey, ifVersion };
  let call = context.writing(deadlineMs, isRepeatable(draft, options), isProvisional);
  if (retryAgeMs) {
    const { header } = call;
    call = { ...call, header: (name) => (name === retryAgeHeader ? String(Math.ceil(retryAgeMs())) : header(name)) };
  }
  return storeResultOf(await context.parts.requests.forward(node, 'store', request, call), draft);
}

/** About how much memory a draft takes. */
function bytesOf({ content, embedding, tags, metadata }: MemoryDraft): number {
  return JSON.stringify([content, tags, metadata]).length + (embedding?.byteLength ?? 0);
}

/** Items for this node are stored together. Those for another leave in one frame, and each has its own answer and retries. */
export async function storeBatch(
  context: RequestContext,
  given: readonly MemoryDraft[],
  givenOptions: WriteOptions,
): Promise<readonly BatchResult[]> {
  const options = withRetryAge(context, givenOptions);
  const isLinearizable = context.consistency === 'linearizable';
  if (isLinearizable) checkLinearizable(context.parts);
  const drafts = given.map((draft) => repeatableDraft(context, draft, options));
  const { engine, router, batchWindow } = context.parts;
  const beganMs = router.nowMs();
  const endsAtMs = beganMs + context.budgetMs();
  const results = new Array<BatchResult>(drafts.length);
  const ours: number[] = [];
  const theirs = new Map<NodeId | undefined, number[]>();
  const listOf = oncePerSpace((space): number[] => {
    const route = router.chooseRoute(router.partitionOf(space), 'write', 'primary');
    if (route.kind === 'local' && !goesWithoutPrimary(engine, space, options)) return ours;
    const node = route.kind === 'remote' ? route.node : undefined;
    if (!theirs.has(node)) theirs.set(node, []);
    return theirs.get(node)!;
  });
  drafts.forEach(({ space }, index) => listOf(space).push(index));
  const send = async (index: number): Promise<void> => {
    const key = itemKey(options, index);
    const earlier = results[index];
    const mayBeStored = earlier?.outcome === 'refused' && isIndeterminate(earlier.error);
    const ofItem = mayBeStored ? asRetry(context, options, beganMs) : options;
    results[index] = await storeDraft(
      context,
      'store_batch',
      drafts[index]!,
      key === undefined ? ofItem : { ...ofItem, idempotencyKey: key },
      endsAtMs - router.nowMs(),
    ).catch((error: unknown) => refusal(mayBeStored && error instanceof EngramError ? refusedLater(error) : error));
  };
  const together = async (): Promise<void> => {
    if (ours.length === 0) return;
    router.count('store_batch', { kind: 'local' }, ours.length);
    const stored = await engine
      .storeBatch(
        ours.map((index) => drafts[index]!),
        optionsOfItems(options, ours),
      )
      .catch((error: unknown) => {
        if (theirs.size === 0) throw error;
        return ours.map(() => refusal(error));
      });
    // Items that were appended together share their durability.
    const durabilities = new Set<Durability>();
    stored.forEach((result, place) => {
      results[ours[place]!] = result;
      if (result.outcome !== 'refused') durabilities.add(result.durability);
    });
    for (const durability of durabilities) context.wrote({ durability });
    // The primary may have changed before the items were acknowledged. They are held, forwarded, or accepted provisionally.
    // A linearizable item that was refused goes the way of a single write too, on which a quorum confirms the refusal.
    const again = ours.filter((index) => {
      const result = results[index]!;
      if (isLinearizable && result.outcome === 'refused' && isFinding(result.error)) return true;
      if (result.outcome === 'refused' && isIndeterminate(result.error) && !isRepeatable(drafts[index]!, options))
        return false;
      return context.mayForward && isMoved(result, drafts[index]!, engine);
    });
    await batchWindow.send(again, send);
  };
  await Promise.all([together(), ...[...theirs.values()].map((indexes) => batchWindow.send(indexes, send))]);
  return results.map((result, index) => (drafts[index] === given[index] ? result : asNew(result)));
}

/**
 * Writes through the primary. If it cannot be reached, the write is accepted provisionally, unless the client names a level or the
 * policy of the space forbids it. Such a write must be idempotent.
 */
export async function write<Result>(
  context: RequestContext,
  terms: Terms,
  options: WriteOptions,
  ways: WriteWays<Result>,
): Promise<Result> {
  const { engine, router } = context.parts;
  const { withoutPrimary } = engine;
  const { space, budgetMs = context.budgetMs() } = terms;
  const partition = router.partitionOf(space);
  const ordinary: LocalAndRemote<Result> = {
    local: ways.local,
    remote: (node, deadlineMs) => ways.remote(node, deadlineMs, false),
  };
  if (withoutPrimary === undefined || ways.provisional === undefined) return context.run(terms, ordinary);
  const { attempted } = terms;
  const takeHere = (): Promise<Result> =>
    syncedInTime(context, ways.provisional!(withoutPrimary), Math.max(budgetMs, briefWaitMs));
  if (
    attempted === undefined &&
    ((isHandedIn(context) && !router.cluster.leads(partition)) || goesWithoutPrimary(engine, space, options))
  )
    return takeHere();
  const accepts = withoutPrimary.accepts(space);
  const hasReplica = router.hasReplica(partition);
  if (!context.mayForward || (hasReplica && !accepts)) return context.run(terms, ordinary);
  if (options.ack !== undefined)
    return context.run(terms, ordinary).catch((error: unknown) => {
      throw accepts && isWithoutPrimary(error) && !isIndeterminate(error) ? wouldBeAccepted(error) : error;
    });
  const endsAtMs = (attempted?.beganMs ?? router.nowMs()) + budgetMs;
  // Where a majority can be reached, another primary takes over within seconds.
  const hasQuorum = router.cluster.hasQuorum?.() !== false;
  const patienceMs = hasQuorum ? budgetMs / 2 - router.held.outageMs(partition) : 0;
  const waitMs = Math.min(budgetMs / 2, Math.max(briefWaitMs, patienceMs));
  try {
    return await context.run(terms, ordinary, hasQuorum && !accepts ? budgetMs : waitMs);
  } catch (error) {
    if (!isWithoutPrimary(error)) throw error;
    return provisionally(context, space, { ...ways, provisional: takeHere }, withoutPrimary, error, endsAtMs);
  }
}

/**
 * Prefers a replica, because it knows the ids of the space and answers its reads. It is also asked where this node takes the policy
 * for `majority`, which may be outdated.
 *
 * @param failure Why the primary did not take the write.
 */
async function provisionally<Result>(
  { parts: { router } }: RequestContext,
  space: SpaceId,
  ways: WriteWays<Result>,
  withoutPrimary: WithoutPrimary,
  failure: EngramError,
  endsAtMs: number,
): Promise<Result> {
  const partition = router.partitionOf(space);
  const accepts = withoutPrimary.accepts(space);
  // A write that waits here can only be repeated or forgotten here.
  const staysHere = router.hasReplica(partition) || (accepts && withoutPrimary.isWaiting(space));
  const replica = staysHere ? undefined : router.aliveReplica(partition);
  const leftMs = endsAtMs - router.nowMs();
  let error = failure;
  if (replica !== undefined && leftMs > 0) {
    try {
      return await ways.remote(replica, accepts ? leftMs / 2 : leftMs, true);
    } catch (refusal) {
      if (refusal instanceof EngramError && isIndeterminate(refusal)) error = refusal;
      else if (accepts && !isWithoutPrimary(refusal) && !mayTryAgain(refusal, true, true))
        throw isIndeterminate(error) ? error : refusal;
    }
  }
  if (!accepts) throw error;
  // Another node may have the write all the same, and then a refusal here would say the wrong thing.
  return ways.provisional!(withoutPrimary).catch((refusal: unknown) => {
    throw isIndeterminate(error) ? error : refusal;
  });
}

/** A provisional write waits only for the disk of this node, which may hang. */
async function syncedInTime<Result>(context: RequestContext, write: Promise<Result>, ms: number): Promise<Result> {
  if (await context.parts.router.endsWithin(ms, write)) return write;
  throw new EngramError(
    'deadline_exceeded',
    `The disk of this node did not sync the write within ${Math.ceil(ms)} ms.`,
    {
      hint: 'It may still be stored. Repeat it with the same id or idempotency key, through another node.',
      details: { indeterminate: true },
    },
  );
}

/** Whether a node that reaches no primary has sent the write. */
function isHandedIn({ mayForward, caller }: RequestContext): boolean {
  return !mayForward && caller.header(provisionalHeader) === '1';
}

/** Whether this node, as the primary, takes a write provisionally instead of waiting for replicas that are gone. */
function goesWithoutPrimary({ withoutPrimary }: LocalEngine, space: SpaceId, { ack }: WriteOptions): boolean {
  return ack === undefined && withoutPrimary?.accepts(space) === true && withoutPrimary.leadsInVain(space);
}

function isMoved(result: BatchResult, { space }: MemoryDraft, engine: LocalEngine): boolean {
  if (result.outcome !== 'refused') return false;
  return (
    mayTryAgain(result.error, true, false) ||
    (isWithoutPrimary(result.error) && engine.withoutPrimary?.accepts(space) === true)
  );
}

/** The error of a write that only fails because it names a level. */
function wouldBeAccepted(error: EngramError): EngramError {
  return new EngramError(error.code, error.message, {
    hint: 'Without `ack`, this node accepts the write provisionally.',
    details: error.details,
    cause: error,
  });
}
