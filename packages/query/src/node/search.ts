import {
  Driver,
  EngramError,
  OptionsError,
  describeValue,
  plusMs,
  type Clock,
  type Instant,
  type Wake,
} from '@engram/kernel';
import {
  checkSignal,
  checkSpelling,
  inContextOfCaller,
  onAbort,
  warnIgnored,
  partsOf,
  resolveHost,
} from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import { ReplicaTimes, SearchCore, type SearchAnswer, type SearchEffect, type SearchEvent } from '../core/index.js';

/** What a replica is told with a question. */
export interface Ask {
  /** More hits are not needed. */
  readonly limit: number;
  /** Milliseconds in which the answer must arrive. */
  readonly deadlineMs: number;
  /** Aborts when the answer is not needed any more. Pass it on to `fetch`, or to the database. */
  readonly signal: AbortSignal;
}

/**
 * Answers a query from one replica of a shard, best hits first: all at once, or one by one. An answer that comes one by one ends
 * as soon as no further hit can be among the best.
 */
export type Replica<Query, Hit> = (query: Query, ask: Ask) => Promise<readonly Hit[]> | AsyncIterable<Hit>;

/** A part of the data. */
export interface Shard<Query, Hit> {
  /**
   * Each can answer for the whole shard. The first is asked first, unless it has just been too slow three times in a
   * row.
   */
  readonly replicas: readonly Replica<Query, Hit>[];
  /**
   * Names of the machines on which the replicas are, if some have replicas of several shards. Then one that hangs is noticed once
   * for all of them.
   */
  readonly machines?: readonly string[];
  /** How much of the data it has, in any unit. @default the mean of the given weights, or 1 */
  readonly weight?: number;
}

/** Options of `createSearch`. */
export interface SearchOptions<Query, Hit> {
  /** The shards by name, or a function that chooses them for a query. */
  readonly shards:
    | Readonly<Record<string, Shard<Query, Hit>>>
    | ((query: Query) => Readonly<Record<string, Shard<Query, Hit>>>);
  /** Below 0 if `a` comes before `b`. */
  readonly order: (a: Hit, b: Hit) => number;
  /** What makes a hit the same in the answers of several shards. */
  readonly key: (hit: Hit) => string;
  /** The deadline of a request that has none of its own, in milliseconds. @default 5000 */
  readonly deadlineMs?: number;
  /** Whether another replica is asked as well when one takes longer than usual. @default true */
  readonly hedge?: boolean;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default the real one */
  readonly host?: ServiceHost | undefined;
  /** The source of time and timers, for tests. @default the clock of the machine */
  readonly clock?: Clock;
}

/** How much to search, and for how long. */
export interface SearchRequest {
  /** The most hits in the answer, from 1 to 10 000. */
  readonly limit: number;
  /** Milliseconds after which the search resolves with what it has. @default that of `createSearch` */
  readonly deadlineMs?: number;
  /** Ends the search, which rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** With `refuse`, the search rejects if a shard is missing. @default 'allow' */
  readonly partial?: 'allow' | 'refuse';
}

/** A search over several shards. */
export interface Search<Query, Hit> {
  /**
   * Resolves by the deadline, with what there is.
   *
   * @throws EngramError `invalid_options`; `unavailable` when no shard answered, or with `partial: 'refuse'`. After an abort, the
   *   reason of the signal.
   */
  (query: Query, request: SearchRequest): Promise<SearchAnswer<Hit>>;
  /** Yields better and better answers. The last one is the answer of the search. */
  stream(query: Query, request: SearchRequest): AsyncIterable<SearchAnswer<Hit>>;
}

const limitMax = 10_000;
/** Why a replica is stopped. Made once, because a search stops many. */
const notNeeded = new DOMException('The answer is not needed any more.', 'AbortError');
/** A longer one would overflow the timer of the machine. */
const deadlineMsMax = 2 ** 31 - 1;

/** Makes a search of several shards. It remembers how fast their replicas are, so make it once. */
export function createSearch<Query, Hit>(options: SearchOptions<Query, Hit>): Search<Query, Hit> {
  checkOptions(options);
  const times = new ReplicaTimes();
  const hostOfCreator = resolveHost(options.host);
  const begin = (query: Query, request: SearchRequest): Running<Query, Hit> => {
    // The invariant of a simulation belongs to no process, so its searches run on the host that created them.
    const hostOfCaller = resolveHost(options.host);
    const host = partsOf(hostOfCaller).isReal ? hostOfCreator : hostOfCaller;
    return new Running(options, options.clock ?? partsOf(host).clock, times, query, request);
  };
  const search = async (query: Query, request: SearchRequest): Promise<SearchAnswer<Hit>> =>
    begin(query, request).answer;
  return Object.assign(search, {
    stream(query: Query, request: SearchRequest) {
      // A generator begins at its first read, which may belong to another caller.
      const beginHere = inContextOfCaller(begin);
      return (async function* () {
        const running = beginHere(query, request);
        try {
          yield* running.improvements();
        } finally {
          running.cancel();
        }
      })();
    },
  });
}

/** One search in progress. */
class Running<Query, Hit> {
  readonly answer: Promise<SearchAnswer<Hit>>;
  readonly #query: Query;
  readonly #request: SearchRequest;
  readonly #replicas = new Map<string, Replica<Query, Hit>>();
  readonly #asked = new Map<string, AbortController>();
  readonly #driver: Driver<SearchEvent<Hit>, SearchEffect<Hit>>;
  #stopListening: (() => void) | undefined;
  #settle!: { resolve(answer: SearchAnswer<Hit>): void; reject(error: unknown): void };
  readonly #core: SearchCore<Hit>;
  readonly #clock: Clock;
  /** Whether there is a better answer than the one that was read last. */
  #isImproved = false;
  #onImproved: () => void = () => undefined;
  #isOver = false;

  constructor(
    options: SearchOptions<Query, Hit>,
    clock: Clock,
    times: ReplicaTimes,
    query: Query,
    request: SearchRequest,
  ) {
    checkRequest(request);
    const { limit, deadlineMs = options.deadlineMs ?? 5_000, signal } = request;
    const { order, key, hedge = true } = options;
    this.#query = query;
    this.#request = request;
    const chosen = typeof options.shards === 'function' ? options.shards(query) : options.shards;
    const shards = shardsIn(chosen);
    const planned = shards.map(([name, { replicas, machines, weight }]) => ({
      name,
      weight,
      machines,
      replicas: replicas.map((replica, index) => {
        const id = `${name} ${index}`;
        this.#replicas.set(id, replica);
        return id;
      }),
    }));
    this.answer = new Promise((resolve, reject) => (this.#settle = { resolve, reject }));
    // A stream that is left early awaits no answer.
    this.answer.catch(() => undefined);
    this.#clock = clock;
    this.#core = new SearchCore<Hit>(
      { shards: planned, limit, deadline: plusMs(clock.now(), deadlineMs), order, key, hedges: hedge },
      times,
    );
    // A clock may wake all searches from one timer.
    this.#driver = new Driver<SearchEvent<Hit>, SearchEffect<Hit>>(
      { handle: inContextOfCaller((event, now) => this.#handle(event, now)), nextWake: () => this.#core.nextWake() },
      clock,
      inContextOfCaller((effect) => this.#perform(effect)),
    );
    if (signal?.aborted === true) this.cancel();
    else if (!this.#isOver) this.#stopListening = onAbort(signal, () => this.cancel());
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#end();
    this.#settle.reject(this.#request.signal?.reason);
  }

  async *improvements(): AsyncIterable<SearchAnswer<Hit>> {
    while (!this.#isOver) {
      if (!this.#isImproved) await new Promise<void>((resolve) => (this.#onImproved = resolve));
      if (this.#isImproved && !this.#isOver) {
        this.#isImproved = false;
        yield this.#core.answerSoFar(this.#clock.now());
      }
    }
    yield await this.answer;
  }

  #handle(event: SearchEvent<Hit> | Wake, now: Instant): readonly SearchEffect<Hit>[] {
    try {
      return this.#core.handle(event, now);
    } catch (error) {
      // `order` or `key` cannot handle a hit, so no answer can be right.
      this.#end();
      this.#settle.reject(error);
      return [];
    }
  }

  #perform(effect: SearchEffect<Hit>): void {
    switch (effect.kind) {
      case 'ask':
        return void this.#ask(effect.replica, effect.leftMs);
      case 'cancel':
        this.#asked.get(effect.replica)?.abort(notNeeded);
        return;
      case 'improved':
        this.#isImproved = true;
        return this.#onImproved();
      case 'done':
        return this.#done(effect.answer);
    }
  }

  async #ask(replica: string, leftMs: number): Promise<void> {
    const controller = new AbortController();
    this.#asked.set(replica, controller);
    const { signal } = controller;
    const tell = (event: SearchEvent<Hit>): void => this.#driver.dispatch(event);
    try {
      // Asked in a turn of its own, because a replica may answer at once.
      await Promise.resolve();
      const { limit } = this.#request;
      const answer = this.#replicas.get(replica)!(this.#query, { limit, deadlineMs: leftMs, signal });
      if (Symbol.asyncIterator in answer) {
        for await (const hit of answer) {
          if (signal.aborted) return;
          tell({ kind: 'hits', replica, hits: [hit] });
        }
        tell({ kind: 'complete', replica });
      } else {
        const hits: unknown = await answer;
        if (!Array.isArray(hits))
          throw new TypeError(`a replica answers with an array of hits, not ${describeValue(hits)}`);
        tell({ kind: 'complete', replica, hits: hits as Hit[] });
      }
    } catch (cause) {
      tell({ kind: 'failed', replica, cause });
    }
  }

  #done(answer: SearchAnswer<Hit>): void {
    const { partial } = this.#request;
    const isUnanswered = answer.shards.length === 0 && answer.missing.length > 0;
    const isRefused = isUnanswered || (answer.partial && partial === 'refuse');
    this.#end();
    if (!isRefused) return this.#settle.resolve(answer);
    const names = answer.missing.map(({ shard, reason }) => `${shard} (${reason})`).join(', ');
    const message = names === '' ? 'There is no shard to search.' : `These shards did not respond: ${names}.`;
    this.#settle.reject(
      new EngramError('unavailable', message, {
        hint: isUnanswered ? 'Look at the causes in `details.missing`.' : "Allow it with partial: 'allow'.",
        details: { missing: answer.missing, coverage: answer.coverage },
        cause: answer.missing.find(({ cause }) => cause !== undefined)?.cause,
      }),
    );
  }

  #end(): void {
    this.#isOver = true;
    this.#driver?.stop();
    this.#stopListening?.();
    for (const controller of this.#asked.values()) controller.abort(notNeeded);
    this.#onImproved();
  }
}

function checkOptions<Query, Hit>(options: SearchOptions<Query, Hit>): void {
  checkSpelling('createSearch', options, ['shards', 'order', 'key', 'deadlineMs', 'hedge', 'host', 'clock']);
  const { shards, order, key, deadlineMs } = options ?? {};
  if (typeof order !== 'function') throw new OptionsError('order', 'must be a function that compares two hits');
  if (typeof key !== 'function') throw new OptionsError('key', 'must be a function that returns the key of a hit');
  if (deadlineMs !== undefined) checkDeadline(deadlineMs);
  partsOf(options.host);
  if (typeof shards === 'function') return;
  if (typeof shards !== 'object' || shards === null || Object.keys(shards).length === 0)
    throw new OptionsError('shards', 'must have at least one shard, by its name');
  for (const [name, { replicas, machines = replicas, weight }] of Object.entries(shards)) {
    if (!Array.isArray(replicas) || replicas.length === 0 || replicas.some((replica) => typeof replica !== 'function'))
      throw new OptionsError(`shards.${name}.replicas`, 'must be a list of functions, with at least one');
    if (machines.length !== replicas.length)
      throw new OptionsError(`shards.${name}.machines`, 'must name the machine of each replica');
    // The sum of all weights must be finite too.
    if (weight !== undefined && !(Number.isFinite(weight) && weight >= 0 && weight <= 1e300))
      throw new OptionsError(`shards.${name}.weight`, `must be a number from 0 to 1e300, not ${describeValue(weight)}`);
  }
}

/** A promise and a `Map` have no entries, so the search would claim that nothing matches. */
function shardsIn<Each>(chosen: Readonly<Record<string, Each>>): [string, Each][] {
  const kind = Object.prototype.toString.call(chosen).slice('[object '.length, -1);
  if (['Promise', 'Map', 'Set', 'Undefined', 'Null'].includes(kind))
    throw new OptionsError(
      'shards',
      `must return an object with the shards by name, and cannot be async; it returned ${kind}`,
    );
  return Object.entries(chosen);
}

function checkRequest(request: SearchRequest): void {
  const { limit, deadlineMs, partial, offset } = (request ?? {}) as Partial<SearchRequest> & { offset?: unknown };
  if (!(Number.isInteger(limit) && limit! >= 1 && limit! <= limitMax))
    throw new OptionsError('limit', `must be a whole number from 1 to ${limitMax}, not ${describeValue(limit)}`);
  checkSpelling('search', request, ['limit', 'deadlineMs', 'signal', 'partial']);
  checkSignal(request.signal);
  if (offset) warnIgnored('search', 'the option offset; to page, put a cursor into your query');
  if (deadlineMs !== undefined) checkDeadline(deadlineMs);
  if (partial !== undefined && partial !== 'allow' && partial !== 'refuse')
    throw new OptionsError('partial', `must be 'allow' or 'refuse', not ${describeValue(partial)}`);
}

function checkDeadline(deadlineMs: number): void {
  if (typeof deadlineMs !== 'number' || !(deadlineMs > 0 && deadlineMs <= deadlineMsMax))
    throw new OptionsError(
      'deadlineMs',
      `must be a number of milliseconds above 0, at most ${deadlineMsMax}, not ${describeValue(deadlineMs)}`,
    );
}
