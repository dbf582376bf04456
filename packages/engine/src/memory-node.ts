import { settingsOfOptions } from '@engram/cluster/internal/membership';
import {
  checkTimeout,
  machineHost,
  messageBytesMax,
  NodeHandle,
  resolveClusterNodeOptions,
  type Host,
  Advice,
} from '@engram/cluster/internal/node';
import type { RunningNode, StartClusterNodeOptions } from '@engram/cluster';
import { sleep } from '@engram/kernel/node';
import { CloseStack, signalOf, unlessAborted } from '@engram/kernel/internal/node';
import {
  EngramError,
  nowMs,
  OptionsError,
  parseMemoryId,
  parseSpaceId,
  UlidFactory,
  type Log,
  type MemoryId,
  type SpaceId,
} from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import {
  ackLevels,
  type GivenCue,
  type InSpace,
  type ListOrder,
  type ListPage,
  type Memory,
  type MemoryDetails,
  type MemoryFilter,
  type PutDetails,
} from '@engram/memory';
import {
  conditionOf,
  cueOf,
  detailsOf,
  listRange,
  slotOfKey,
  withKey,
  defaultSpace,
} from '@engram/memory/internal/node';
import { MemoryDefinition } from '@engram/rpc';
import { sessionHeader, SessionTracker } from '@engram/rpc/internal/headers';
import { toCallHandler } from '@engram/rpc/internal/node';
import type { AgedPattern } from './core/patterns/consolidation-record.js';
import {
  deleteSpace,
  forgetMatching,
  type DeleteSpaceOptions,
  type ForgetFilter,
  type ForgetMatchingOptions,
  type Forgotten,
  type RunErasure,
} from './erasing-calls.js';
import {
  memoryCalls,
  nothingRecalled,
  unlessAbsent,
  type AckLevel,
  type MemoryOperations,
  type RecallAnswer,
  type RoutedEngine,
  type SpaceList,
} from './node/internal.js';
import { indeterminate } from './node/engine/refusals.js';
import { machineRam, openNode, type OpenedNode } from './node/open-node.js';
import { unconfirmed } from './node/routing/confirmed-reads.js';
import { consistencyHeader } from './node/routing/request-context.js';
import { retryAgeHeader } from './node/requests/retry-age.js';
import type { PurgeReport } from './node/purge/purge-report.js';

/** Options of `openMemoryNode`. */
export interface MemoryNodeOptions
  extends Omit<StartClusterNodeOptions, 'host' | 'waitForDirectoryMs' | 'storeBytesMax'> {
  /** A node with this many memories refuses more as a primary. @default 5000000 */
  readonly maxMemories?: number;
  /** A node with this many spaces refuses more as a primary. @default 100000 */
  readonly maxSpaces?: number;
  /**
   * The RAM that the whole process may use, or `Infinity` for what its cgroup, rlimits and machine allow. At 80 % of the least of
   * these, or of the heap limit, the node refuses to store; at 90 % it drops recall indexes. Near them it collects garbage.
   * @default the node does not watch the RAM, since it cannot tell its own share from that of the program
   */
  readonly maxRamBytes?: number;
}

/** How long a call may take, and what ends it earlier. */
export interface WithinTime {
  /** Milliseconds for all attempts together, a failover included. @default 10000 */
  readonly timeoutMs?: number;
  /** Ends the wait, and the call rejects with its reason. A write may happen all the same. */
  readonly signal?: AbortSignal | undefined;
}

/** How durable a write must be before its call resolves. */
export interface AtLevel {
  /** Replicas that must have it on disk: `local`, `replica`, `quorum` or `all`. @default the policy of the cluster */
  readonly ack?: AckLevel;
}

/** Where and how to get or list. */
export interface ReadFrom extends InSpace, WithinTime {
  /**
   * With `primary`, the result is current or the call rejects, unless its space has the policy `available`. `any` accepts a replica
   * that may be stale.
   * @default 'primary'
   */
  readonly consistency?: 'primary' | 'any';
}

/** A memory that was read by its id or key. */
export interface FoundMemory extends Memory {
  /** Present if a replica that may be stale has answered. The memory may have been replaced or forgotten. */
  readonly partial?: true;
}

/** Where and how to recall. */
export interface RecallFrom extends WithinTime {
  /** A space, several, or `*` for all of them. @default 'default' */
  readonly space?: string | readonly string[];
  /** 1 to 1000. @default 10 */
  readonly limit?: number;
  /** Leaves out memories with less confidence, from 0 to 1. @default 0 */
  readonly minConfidence?: number;
  /** Whether the answer contains the parts of each score, and the words that matched. @default false */
  readonly explain?: boolean;
  /** Whether to add the topics that several hits belong to, with some of their other memories. @default false */
  readonly patterns?: boolean;
}

/** Which page of a space to list. */
export interface ListFrom extends ReadFrom, MemoryFilter {
  /** Only memories that have this tag. */
  readonly tag?: string;
  /** By id, or by `whenMs` from either end. @default 'id' */
  readonly order?: ListOrder;
  /** 1 to 1000. @default 100 */
  readonly limit?: number;
  /** `next` of the page before. */
  readonly after?: string;
}

/** Which patterns to return. */
export interface PatternsFrom extends InSpace, WithinTime {
  /** 1 to 1000. @default 20 */
  readonly limit?: number;
}

/** A page of a space. */
export interface ClusterPage extends ListPage {
  /** True if a replica that may be stale has answered. It may lack the latest memories, and list forgotten ones. */
  readonly partial: boolean;
}

/**
 * The memories of a cluster, in this process. Every node sees all of them: a call is answered here or by another node.
 * What was written through a node is seen by its later reads.
 *
 * Calls reject with an `EngramError`. After `unavailable` or `deadline_exceeded`, a write with `details.indeterminate`
 * may have happened; it can be repeated with the same id.
 *
 * Later releases may add members, so do not implement it.
 */
export interface MemoryNodeHandle extends RunningNode {
  /** Stores a text. With an id, the call can be repeated safely. */
  remember(content: string, details?: MemoryDetails & AtLevel & WithinTime): Promise<Memory>;
  /**
   * Returns the memories that match a cue, best first. `partial` and `missing` say what could not be searched, and
   * `confidence` accounts for it.
   */
  recall(cue: string | GivenCue, options?: RecallFrom): Promise<RecallAnswer>;
  /** Deletes a memory permanently; its id cannot be used again. Resolves to false if there is none. */
  forget(
    id: string,
    options?: InSpace & AtLevel & WithinTime & { /** Deletes nothing. @default false */ readonly dryRun?: boolean },
  ): Promise<boolean>;
  /** Returns one memory by its id. */
  get(id: string, options?: ReadFrom): Promise<FoundMemory | undefined>;
  /** Lists the memories of a space, one page at a time. */
  list(options?: ListFrom): Promise<ClusterPage>;
  /**
   * Returns the topics that keep coming up in a space, the largest first. The first call reads the whole space, and may run
   * into its timeout; the work goes on, and the next call uses it. While the primary cannot be reached, each has `partial`, and
   * the call rejects if it finds none.
   */
  patterns(options?: PatternsFrom): Promise<readonly AgedPattern[]>;
  /** Lists the spaces of the cluster, and the partitions that could not be read. */
  spaces(options?: WithinTime): Promise<SpaceList>;
  /**
   * Replaces the memory of a key, and forgets the earlier one. The id of the result is its version. It needs a majority of the
   * replicas under every policy.
   */
  put(key: string, content: string, details?: PutDetails & AtLevel & WithinTime): Promise<Memory>;
  /** Returns the memory of a key. */
  getByKey(key: string, options?: ReadFrom): Promise<FoundMemory | undefined>;
  /** Forgets the memory of a key, if it has one. The key can be put again. */
  forgetByKey(key: string, options?: InSpace & AtLevel & WithinTime): Promise<void>;
  /**
   * Counts the memories of a space that match a filter, and with `confirm` forgets them, in steps. After a failure, call it again.
   * Like `deleteSpace`, it rejects with `space_not_found` if the space never existed.
   */
  forgetMatching(filter: ForgetFilter, options?: ForgetMatchingOptions): Promise<Forgotten>;
  /** Deletes a space permanently, and resolves to the number of its memories. Its name and ids can be used again. */
  deleteSpace(space: string, options?: DeleteSpaceOptions): Promise<{ readonly memories: number }>;
  /**
   * Lets a cluster that began with an earlier release delete spaces. No node can go back afterwards. Resolves to
   * whether anything changed, and rejects with `precondition_failed` while a node is not upgraded.
   */
  finalizeUpgrade(options?: Pick<WithinTime, 'signal'>): Promise<boolean>;
  /**
   * Purges all nodes now, while they serve. Resolves with the state `done`, with `incomplete` if a node is missing, or with `running`
   * after `timeoutMs`. Pass the `id` of that report to go on waiting. Each node also purges by itself a day after a forget.
   */
  purge(options?: WithinTime & { readonly id?: string }): Promise<PurgeReport>;
}

/**
 * Opens the memories of a cluster in this process. Without `peers`, the node is a cluster of its own.
 *
 * @throws EngramError `invalid_options`, `data_directory_locked`, `address_in_use`, `log_damaged`, `store_damaged`; or the
 *   reason of the signal. Nothing stays open then.
 */
export async function openMemoryNode(options: MemoryNodeOptions): Promise<MemoryNodeHandle> {
  const { maxMemories, maxSpaces, maxRamBytes, signal, ...cluster } = options ?? {};
  const checked = resolveClusterNodeOptions(cluster, 'openMemoryNode', { maxMemories, maxSpaces, maxRamBytes, signal });
  signalOf(options);
  const advice = new Advice('memories');
  const resolved = { ...checked, log: advice.log(checked.log) };
  if (maxRamBytes !== undefined && !(typeof maxRamBytes === 'number' && maxRamBytes >= 2 ** 27))
    throw new OptionsError('maxRamBytes', 'must be at least 134217728 (128 MiB), or Infinity');
  const host = { ...machineHost(), ram: maxRamBytes === undefined ? undefined : machineRam(maxRamBytes, resolved.log) };
  return CloseStack.opening(async (stack) => {
    const node = await openNode(host, {
      engine: {
        dataDirectory: options.directory,
        nodeId: resolved.id,
        version: 'embedded',
        partitions: resolved.policies.partitions,
        log: resolved.log,
        memory: { ...(maxMemories !== undefined && { maxMemories }), ...(maxSpaces !== undefined && { maxSpaces }) },
      },
      cluster: settingsOfOptions(host, resolved, { audience: 'memories' }),
      // Each call has its own time limit.
      routing: { service: 'grpc', retry, budgetMs: Infinity },
      // A program learns of changes through `on`. Their warnings would go to its console.
      reports: { ...infoOf(resolved.log), error: (details, message) => resolved.log.error(details, message) },
    });
    const { engine, cluster, routed } = stack.use(node);
    signal?.throwIfAborted();
    const calls = memoryCalls({
      areForwarded: true,
      operationsFor: (caller) => routed!.for(caller),
      recallTimeoutMs: engine.recallTimeoutMs,
      messageBytesMax,
    });
    const answer = toCallHandler(MemoryDefinition, calls, { messageBytesMax, node: resolved.id });
    await cluster!.listenAt(resolved.listenPeers, answer);
    signal?.throwIfAborted();
    return new ClusteredMemories(host, node);
  }).catch(advice.rethrow);
}

function infoOf(log: Log): Pick<Log, 'info' | 'warn'> {
  const info: Log['info'] = (details, message) => log.info(details, message);
  return { info, warn: info };
}

/** Attempts are limited by time, so that a write outlasts a failover. */
const retry = { triesMax: 1_000, backoffMs: 50, backoffMaxMs: 500 };
const timeoutMsDefault = 10_000;
const recallLimitDefault = 10;
const listLimitDefault = 100;
const patternsLimitDefault = 20;
const limitMax = 1_000;
const timeNames = { timeoutMs: true, signal: true } as const;
const readNames = { space: true, consistency: true, ...timeNames } as const;
const writeNames = {
  space: true,
  tags: true,
  confidence: true,
  whenMs: true,
  embedding: true,
  metadata: true,
  ack: true,
  ...timeNames,
} as const;

class ClusteredMemories extends NodeHandle implements MemoryNodeHandle {
  readonly #host: Host;
  readonly #opened: OpenedNode;
  readonly #routed: RoutedEngine;
  readonly #ids: UlidFactory;
  readonly #session = new SessionTracker();
  readonly #erase: RunErasure = (terms, call) => this.#run(terms, (operations) => call(operations.erasure));

  constructor(host: Host, opened: OpenedNode) {
    super(opened.cluster!);
    this.#host = host;
    this.#opened = opened;
    this.#routed = opened.routed!;
    this.#ids = new UlidFactory(host.random.fork('ids'));
  }

  remember(content: string, marked: MemoryDetails & AtLevel & WithinTime = {}): Promise<Memory> {
    return this.watched('remember', marked?.space, async () => {
      const given = unmarked(marked);
      checkOptions<MemoryDetails & AtLevel & WithinTime>('remember', given, { id: true, ...writeNames });
      const { space, id: givenId, ack, timeoutMs, signal, ...details } = given;
      // Every memory has an id from here on, so that an attempt with an unknown outcome can be repeated.
      const id = givenId === undefined ? this.#ids.next(this.#host.wallClockMs()) : parseMemoryId(givenId);
      const draft = { ...detailsOf(details), space: spaceOf(space), id, content };
      const { memory } = await this.#run({ timeoutMs, signal, isWrite: true }, (operations) =>
        operations.store(draft, levelOf(ack)),
      );
      return memory;
    });
  }

  put(key: string, content: string, marked: PutDetails & AtLevel & WithinTime = {}): Promise<Memory> {
    return this.watched('put', marked?.space, async () => {
      const given = unmarked(marked);
      checkOptions<PutDetails & AtLevel & WithinTime>('put', given, { ifVersion: true, ...writeNames });
      const { space, ifVersion: _condition, ack, timeoutMs, signal, ...details } = given;
      const draft = withKey({ ...detailsOf(details), space: spaceOf(space), content }, key);
      const options = { ...this.#once(ack), ifVersion: conditionOf(given) };
      return (await this.#run({ timeoutMs, signal, isWrite: true }, (operations) => operations.store(draft, options)))
        .memory;
    });
  }

  getByKey(key: string, given: ReadFrom = {}): Promise<FoundMemory | undefined> {
    return this.watched('getByKey', given?.space, async () => {
      checkOptions<ReadFrom>('getByKey', given, readNames);
      return this.#find(slotOfKey(key), given);
    });
  }

  #find(id: MemoryId, given: ReadFrom): Promise<FoundMemory | undefined> {
    return unlessAbsent(() =>
      this.#run(given, async (operations): Promise<FoundMemory> => {
        const memory = await operations.get(spaceOf(given.space), id);
        return operations.staleReason === undefined ? memory : { ...memory, partial: true };
      }),
    );
  }

  forgetByKey(key: string, given: InSpace & AtLevel & WithinTime = {}): Promise<void> {
    return this.watched('forgetByKey', given?.space, async () => {
      checkOptions<InSpace & AtLevel & WithinTime>('forgetByKey', given, { space: true, ack: true, ...timeNames });
      const { space, ack, timeoutMs, signal } = given;
      const options = this.#once(ack);
      await unlessAbsent(() =>
        this.#run({ timeoutMs, signal, isWrite: true }, (operations) =>
          operations.forget(spaceOf(space), slotOfKey(key), options),
        ),
      );
    });
  }

  /** Lets the attempts to write a key take effect once. */
  #once(ack: AckLevel | undefined): AtLevel & { readonly idempotencyKey: string } {
    return { ...levelOf(ack), idempotencyKey: this.#ids.next(this.#host.wallClockMs()) };
  }

  recall(cue: string | GivenCue, given: RecallFrom = {}): Promise<RecallAnswer> {
    return this.watched('recall', given?.space, async () => {
      checkOptions<RecallFrom>('recall', given, {
        space: true,
        limit: true,
        minConfidence: true,
        explain: true,
        patterns: true,
        ...timeNames,
      });
      const { space, limit = recallLimitDefault, timeoutMs, signal, ...options } = given;
      const asked = cueOf(cue);
      let spaces = space === '*' ? ('*' as const) : spacesOf(space);
      const beganMs = nowMs(this.#host.clock);
      for (;;) {
        const request = { ...options, limit, spaces, cue: asked };
        const terms = { timeoutMs, signal, spentMs: nowMs(this.#host.clock) - beganMs };
        const answer = await this.#run(terms, (operations) => operations.recall(request)).catch(spaceNotFound);
        if (!('unknown' in answer)) return answer;
        // A space exists from its first memory on. Until then it is empty.
        spaces = spaces === '*' ? [] : spaces.filter((known) => known !== answer.unknown);
        if (spaces.length === 0) return nothingRecalled;
      }
    });
  }

  forget(id: string, given: InSpace & AtLevel & WithinTime & { readonly dryRun?: boolean } = {}): Promise<boolean> {
    return this.watched('forget', given?.space, async () => {
      checkOptions<typeof given>('forget', given, { space: true, ack: true, ...timeNames, dryRun: true });
      const { space, ack, timeoutMs, signal, dryRun } = given;
      const forgotten = this.#run<object>({ timeoutMs, signal, isWrite: !dryRun }, (operations) =>
        dryRun
          ? operations.get(spaceOf(space), parseMemoryId(id))
          : operations.forget(spaceOf(space), parseMemoryId(id), levelOf(ack)),
      );
      return (await unlessAbsent(() => forgotten)) !== undefined;
    });
  }

  forgetMatching(filter: ForgetFilter, options: ForgetMatchingOptions = {}): Promise<Forgotten> {
    return this.watched('forgetMatching', options?.space, () => forgetMatching(this.#erase, filter, options));
  }

  deleteSpace(space: string, options: DeleteSpaceOptions = {}): Promise<{ readonly memories: number }> {
    return this.watched('deleteSpace', space, () => deleteSpace(this.#erase, this.#host.clock, space, options));
  }

  get(id: string, given: ReadFrom = {}): Promise<FoundMemory | undefined> {
    return this.watched('get', given?.space, async () => {
      checkOptions<ReadFrom>('get', given, readNames);
      return this.#find(parseMemoryId(id), given);
    });
  }

  list(given: ListFrom = {}): Promise<ClusterPage> {
    return this.watched('list', given?.space, async () => {
      checkOptions<ListFrom>('list', given, {
        ...readNames,
        tag: true,
        afterMs: true,
        beforeMs: true,
        metadata: true,
        match: true,
        limit: true,
        order: true,
        after: true,
      });
      const { space, order, after, limit = listLimitDefault, consistency, timeoutMs, signal, ...filter } = given;
      const request = {
        ...filter,
        limit,
        embeddings: true,
        ...listRange(order, after),
      };
      const page = this.#run({ consistency, timeoutMs, signal }, async (operations) => ({
        ...(await operations.list(spaceOf(space), request)),
        partial: operations.staleReason !== undefined,
      }));
      return (await unlessAbsent(() => page)) ?? { memories: [], partial: false };
    });
  }

  patterns(given: PatternsFrom = {}): Promise<readonly AgedPattern[]> {
    return this.watched('patterns', given?.space, async () => {
      checkOptions<PatternsFrom>('patterns', given, { space: true, limit: true, ...timeNames });
      const { space, limit = patternsLimitDefault } = given;
      if (!(Number.isInteger(limit) && limit >= 1 && limit <= limitMax))
        throw new OptionsError('limit', `must be a whole number from 1 to ${limitMax}, not ${describeValue(limit)}`);
      const found = this.#run(given, (operations) => markedPatterns(operations, spaceOf(space), limit));
      return (await unlessAbsent(() => found)) ?? [];
    });
  }

  spaces(given: WithinTime = {}): Promise<SpaceList> {
    return this.watched('spaces', undefined, async () => {
      checkOptions<WithinTime>('spaces', given, timeNames);
      return this.#run(given, (operations) => operations.listSpaces());
    });
  }

  purge(given: WithinTime & { readonly id?: string } = {}): Promise<PurgeReport> {
    return this.watched('purge', undefined, async () => {
      checkOptions<WithinTime & { readonly id?: string }>('purge', given, { id: true, ...timeNames });
      const { id, timeoutMs = timeoutMsDefault } = given;
      const signal = signalOf(given);
      this.checkOpen();
      checkTimeout(timeoutMs);
      return unlessAborted(this.#opened.purges.run(timeoutMs, id, signal), signal);
    });
  }

  protected async runClose(): Promise<void> {
    this.node.beginClose();
    await this.#opened.close();
  }

  /** Runs a call of this process as if it were one of a client with a session. */
  async #run<Result>(
    {
      timeoutMs = timeoutMsDefault,
      spentMs = 0,
      isWrite = false,
      consistency,
      signal,
    }: {
      readonly timeoutMs?: number | undefined;
      readonly signal?: AbortSignal | undefined;
      /** What earlier requests of the same call have used of the timeout. */
      readonly spentMs?: number;
      readonly isWrite?: boolean;
      readonly consistency?: string | undefined;
    },
    call: (operations: MemoryOperations) => Result | Promise<Result>,
  ): Promise<Result> {
    signalOf({ signal });
    this.checkOpen();
    checkTimeout(timeoutMs);
    if (consistency !== undefined && consistency !== 'primary' && consistency !== 'any')
      throw new OptionsError('consistency', `must be primary or any, not ${describeValue(consistency)}`);
    const late = `The cluster did not respond within ${timeoutMs} ms.`;
    const leftMs = Math.max(1, timeoutMs - spentMs);
    const attempts = unlessAborted(this.#attempt(leftMs, consistency, signal, call), signal);
    return this.node.calls.settle(attempts, { timeoutMs: leftMs, late, isWrite });
  }

  async #attempt<Result>(
    timeoutMs: number,
    consistency: string | undefined,
    signal: AbortSignal | undefined,
    call: (operations: MemoryOperations) => Result | Promise<Result>,
  ): Promise<Result> {
    const endsAtMs = nowMs(this.#host.clock) + timeoutMs;
    // A call that was aborted has no time left, so the router makes no further attempt.
    const leftMs = (): number => (signal?.aborted ? 0 : endsAtMs - nowMs(this.#host.clock));
    for (let isRetry = false; ; isRetry = true) {
      const retryAge = isRetry ? String(Math.ceil(timeoutMs - leftMs())) : undefined;
      const operations = this.#routed.for({
        header: (name) => {
          if (name === sessionHeader) return this.#session.token;
          if (name === consistencyHeader) return consistency;
          return name === retryAgeHeader ? retryAge : undefined;
        },
        remainingMs: leftMs,
        requestId: '',
      });
      try {
        const result = await call(operations);
        this.#session.recordWrite(operations.session);
        return result;
      } catch (error) {
        if (isRetry && error instanceof EngramError && error.code === 'version_conflict')
          throw indeterminate(error, error.hint);
        // Too few replicas had the write in time. Every write can be repeated, because it has an id or an idempotency key.
        const isLate = error instanceof EngramError && error.code === 'deadline_exceeded';
        // A primary records the format of its cluster before it writes in it, which may end just after `ready()`.
        const isEarly =
          error instanceof EngramError &&
          Number(error.details['neededFormat']) <= (this.node.driver.map()?.format?.number ?? 1);
        if (!(isLate || isEarly) || this.isClosing || leftMs() <= retry.backoffMs) throw error;
        await sleep(this.#host.clock, retry.backoffMs);
        signal?.throwIfAborted();
      }
    }
  }
}

/** @throws EngramError `unavailable` for an empty list that may be stale, which has no place for the mark */
async function markedPatterns(
  operations: MemoryOperations,
  space: SpaceId,
  limit: number,
): Promise<readonly AgedPattern[]> {
  const patterns = await operations.patterns(space, limit);
  const { staleReason } = operations;
  if (staleReason === undefined) return patterns;
  if (patterns.length === 0) throw unconfirmed(space, staleReason);
  return patterns.map((pattern) => ({ ...pattern, partial: true }));
}

/** The details of a memory that was read may have the mark `partial`, which is no option. */
function unmarked<Details>(details: Details): Details {
  if (!('partial' in Object(details))) return details;
  const { partial: _, ...options } = details as Details & Pick<FoundMemory, 'partial'>;
  return options as Details;
}

/** An entry that is missing must not stand for the default space. */
function spacesOf(space: string | readonly string[] | undefined): SpaceId[] {
  return Array.isArray(space)
    ? Array.from(space as string[], (name) => parseSpaceId(name))
    : [spaceOf(space as string)];
}

function spaceOf(space: string | undefined): SpaceId {
  return space === undefined ? defaultSpace : parseSpaceId(space);
}

/** @throws OptionsError for a level that does not exist */
function levelOf(ack: AckLevel | undefined): AtLevel {
  if (ack !== undefined && !ackLevels.includes(ack))
    throw new OptionsError('ack', `must be one of ${ackLevels.join(', ')}, not ${describeValue(ack)}`);
  return ack === undefined ? {} : { ack };
}

/** The space that does not exist, if that is the error. */
function spaceNotFound(error: unknown): { readonly unknown: unknown } {
  if (error instanceof EngramError && error.code === 'space_not_found') return { unknown: error.details['space'] };
  throw error;
}
