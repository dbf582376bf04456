import { Driver, EngramError, plusMs, type Clock, type Instant, type Wake } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { inContextOfCaller, onAbort } from '@engram/kernel/internal/node';
import {
  SearchCore,
  type ReplicaRanks,
  type ReplicaTimes,
  type SearchAnswer,
  type SearchEffect,
  type SearchEvent,
} from '../core/index.js';
import { isOutOfOrder } from '../core/hit-sequence.js';
import { checkRequest, shardsIn, warnIfUnsorted, warningOfNaN, weightOf } from './checks.js';
import { readStream } from './read-stream.js';
import type { Replica, SearchOptions, SearchRequest } from './search.js';

/** Why a replica is stopped. Made once, because a search stops many. */
const notNeeded = new DOMException('The answer is not needed any more.', 'AbortError');

interface Surroundings {
  readonly clock: Clock;
  readonly times: ReplicaTimes;
  readonly ranks: ReplicaRanks | undefined;
}

/** One search in progress. */
export class Running<Query, Hit, Summary> {
  readonly answer: Promise<SearchAnswer<Hit, Summary>>;
  readonly #hasSummaries: boolean;
  readonly #order: (a: Hit, b: Hit) => number;
  readonly #query: Query;
  readonly #request: SearchRequest;
  readonly #replicas = new Map<string, { readonly shard: string; readonly ask: Replica<Query, Hit, Summary> }>();
  readonly #asked = new Map<string, AbortController>();
  readonly #driver: Driver<SearchEvent<Hit, Summary>, SearchEffect<Hit, Summary>>;
  #stopListening: (() => void) | undefined;
  #settle!: { resolve(answer: SearchAnswer<Hit, Summary>): void; reject(error: unknown): void };
  readonly #core: SearchCore<Hit, Summary>;
  readonly #clock: Clock;
  /** Whether there is a better answer than the one that was read last. */
  #isImproved = false;
  #onImproved: () => void = () => undefined;
  #isOver = false;

  constructor(
    options: SearchOptions<Query, Hit, Summary>,
    { clock, times, ranks }: Surroundings,
    query: Query,
    request: SearchRequest,
  ) {
    checkRequest(request);
    const { limit, deadlineMs = options.deadlineMs ?? 5_000, signal } = request;
    const { key, mergeSummaries, hedge = true } = options;
    const order = warningOfNaN(options.order);
    this.#hasSummaries = mergeSummaries !== undefined;
    this.#order = order;
    this.#query = query;
    this.#request = request;
    const chosen = typeof options.shards === 'function' ? options.shards(query) : options.shards;
    const shards = shardsIn(chosen);
    const planned = shards.map(([name, { replicas, machines, weight }]) => ({
      name,
      weight: weightOf(name, weight),
      machines,
      replicas: replicas.map((replica, index) => {
        const id = `${name} ${index}`;
        this.#replicas.set(id, { shard: name, ask: replica });
        return id;
      }),
    }));
    this.answer = new Promise((resolve, reject) => (this.#settle = { resolve, reject }));
    // A stream that is left early awaits no answer.
    this.answer.catch(() => undefined);
    this.#clock = clock;
    this.#core = new SearchCore<Hit, Summary>(
      { shards: planned, limit, deadline: plusMs(clock.now(), deadlineMs), order, key, mergeSummaries, hedges: hedge },
      times,
      ranks,
    );
    // A clock may wake all searches from one timer.
    this.#driver = new Driver<SearchEvent<Hit, Summary>, SearchEffect<Hit, Summary>>(
      { handle: inContextOfCaller((event, now) => this.#handle(event, now)), nextWake: () => this.#core.nextWake() },
      clock,
      inContextOfCaller((effect) => this.#perform(effect)),
    );
    if (signal?.aborted === true) this.cancel();
    else if (!this.#isOver) this.#stopListening = onAbort(signal, () => this.cancel());
  }

  cancel(): void {
    if (!this.#isOver) this.#fail(this.#request.signal?.reason);
  }

  async *improvements(): AsyncIterable<SearchAnswer<Hit, Summary>> {
    while (!this.#isOver) {
      if (!this.#isImproved) await new Promise<void>((resolve) => (this.#onImproved = resolve));
      if (this.#isImproved && !this.#isOver) {
        this.#isImproved = false;
        yield this.#core.answerSoFar(this.#clock.now());
      }
    }
    yield await this.answer;
  }

  #handle(event: SearchEvent<Hit, Summary> | Wake, now: Instant): readonly SearchEffect<Hit, Summary>[] {
    try {
      if (event.kind === 'complete' && event.hits && event.hits.length > this.#request.limit)
        warnIfUnsorted(this.#replicas.get(event.replica)!.shard, event.hits, this.#order);
      return this.#core.handle(event, now);
    } catch (error) {
      // `order` or `key` cannot handle a hit, so no answer can be right.
      this.#fail(error);
      return [];
    }
  }

  #perform(effect: SearchEffect<Hit, Summary>): void {
    switch (effect.kind) {
      case 'ask':
        void this.#ask(effect.replica, effect.leftMs);
        return;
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
    const tell = (event: SearchEvent<Hit, Summary>): void => this.#driver.dispatch(event);
    try {
      // Asked in a turn of its own, because a replica may answer at once.
      await Promise.resolve();
      const { limit } = this.#request;
      const { ask } = this.#replicas.get(replica)!;
      const answer = ask(this.#query, { limit, deadlineMs: leftMs, signal });
      const { hits, summary } = contentsOf<Hit, Summary>(isStream(answer) ? answer : await answer, this.#hasSummaries);
      if (!isStream<Hit>(hits)) {
        tell({ kind: 'complete', replica, hits, summary });
        return;
      }
      await readStream(hits, { limit, signal }, (some) => tell({ kind: 'hits', replica, hits: some, summary }));
      tell({ kind: 'complete', replica, summary });
    } catch (cause) {
      if (blamesQuery(cause) && !signal.aborted) return this.#fail(cause);
      tell({ kind: 'failed', replica, cause });
    }
  }

  #done(answer: SearchAnswer<Hit, Summary>): void {
    const { partial } = this.#request;
    const isUnanswered = answer.shards.length === 0 && answer.missing.length > 0;
    const isRefused = isUnanswered || (answer.partial && partial === 'refuse');
    this.#end();
    if (!isRefused) return this.#settle.resolve(answer);
    this.#settle.reject(refusalOf(answer, isUnanswered));
  }

  #fail(error: unknown): void {
    this.#end();
    this.#settle.reject(error);
  }

  #end(): void {
    this.#isOver = true;
    this.#driver?.stop();
    this.#core.abandon(this.#clock.now());
    this.#stopListening?.();
    for (const controller of this.#asked.values()) controller.abort(notNeeded);
    this.#onImproved();
  }
}

function refusalOf({ missing, coverage }: SearchAnswer<unknown, unknown>, isUnanswered: boolean): EngramError {
  const names = missing.map(({ shard, reason }) => `${shard} (${reason})`).join(', ');
  const causes = missing.map(({ cause }) => cause);
  const details = { missing, coverage };
  const unsorted = causes.find(isOutOfOrder);
  if (unsorted) {
    const message = `These shards are missing: ${names}. ${unsorted.message}`;
    return new EngramError('unavailable', message, { hint: unsorted.hint, details, cause: unsorted });
  }
  const message = names === '' ? 'There is no shard to search.' : `These shards did not respond: ${names}.`;
  const hint = isUnanswered ? 'Look at the causes in `details.missing`.' : "Allow it with partial: 'allow'.";
  return new EngramError('unavailable', message, { hint, details, cause: causes.find((cause) => cause !== undefined) });
}

/** Other codes that are not retryable, such as `route_not_found`, may hold for one replica only. */
const blamesQuery = (error: unknown): boolean => error instanceof EngramError && error.code === 'invalid_argument';

const isStream = <Hit>(value: unknown): value is AsyncIterable<Hit> => Symbol.asyncIterator in Object(value);

/** @throws TypeError if the response of a replica has another form. Without its summary, a total would be too low. */
function contentsOf<Hit, Summary>(
  response: unknown,
  hasSummaries: boolean,
): { readonly hits: readonly Hit[] | AsyncIterable<Hit>; readonly summary?: Summary } {
  const { hits, summary } = hasSummaries ? Object(response) : { hits: response, summary: undefined };
  const hasHits = Array.isArray(hits) || isStream<Hit>(hits);
  if (typeof summary?.then === 'function') {
    // Nobody else would handle its rejection.
    Promise.resolve(summary).catch(() => undefined);
    throw new TypeError('a replica must await its summary, but answered with a promise of it');
  }
  if (hasHits && (!hasSummaries || summary !== undefined)) return { hits, summary };
  const given = describeValue(response);
  if (hasSummaries) throw new TypeError(`with mergeSummaries, a replica answers with { hits, summary }, not ${given}`);
  const advice = 'summary' in Object(response) ? '; a summary needs the option mergeSummaries' : '';
  throw new TypeError(`a replica answers with an array of hits, not ${given}${advice}`);
}
