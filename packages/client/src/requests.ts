import { checkTimeout, EngramError, notOfNode } from './engram-error.js';
import {
  indeterminate,
  isAbsent,
  isOfTls,
  isOverload,
  isTransient,
  mayHaveArrived,
  noAnswer,
  tooLate,
} from './failures.js';
import { jsonOf } from './json.js';
import { onAbort } from './on-abort.js';
import { Pace } from './pace.js';
import { Primaries, primaryHeader } from './primaries.js';
import { Session, sessionHeader } from './session.js';
import { textOf, type Fetch, type Received, type Transport } from './transport.js';
import { Turns } from './turns.js';
import { errorOf } from './wire.js';

/** What an answer is read with. */
export type Chunks = ReadableStreamDefaultReader<Uint8Array>;

/** A request. Each of them can be repeated without changing more than once. */
export interface Call {
  readonly method?: 'GET' | 'POST' | 'DELETE';
  /** With its query. */
  readonly path: string;
  /** Becomes JSON. A function returns the JSON for each attempt. */
  readonly body?: object | (() => string);
  /** Whether it only stores memories, and so does not depend on earlier writes. */
  readonly isStore?: boolean;
  /** Whether the error of `send` must say if it may have happened. */
  readonly isWrite?: boolean | undefined;
  /** Whether it is one of a series that waits for it, and so slows down under overload instead of giving up. */
  readonly isBulk?: boolean;
  /** Whether the other nodes are asked before a partial response is accepted. */
  readonly avoidsPartial?: boolean;
  /** Whether only the items of a list can tell the caller that it is partial. A node then refuses an empty one that is. */
  readonly marksItems?: boolean;
  /** For a store: when the first attempt that may have succeeded was sent, by `performance.now()`. Undefined without one. */
  readonly unsureSince?: () => number | undefined;
  /** For a write without an id. */
  readonly idempotencyKey?: string | undefined;
  /** Told of each attempt of `send` that failed. */
  readonly onFailure?: (error: EngramError) => void;
  /** The space that it is about, whose primary answers fastest. */
  readonly space?: string | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** An answer with a status below 400. */
export interface Answer extends Pick<Received, 'header'> {
  /** The JSON of the body; undefined if there is none. */
  readonly body: unknown;
}

export interface RequestsOptions {
  /** Without a slash at the end. */
  readonly urls: readonly string[];
  /** Whether requests may go to the addresses that nodes advertise. */
  readonly discover: boolean;
  /** Of each call. They have the key, so the check of a discovered address goes without them. */
  readonly headers: Readonly<Record<string, string>>;
  readonly consistency?: string | undefined;
  readonly timeoutMs: number;
  readonly transport: Transport;
  /** For answers that have no end. */
  readonly fetch: Fetch;
}

/** Whether a replica that may lack the latest writes has responded. */
export const isPartial = ({ header }: Answer): boolean => typeof header('x-engram-partial') === 'string';

/** What is left of the timeout of a call that began at this time of `performance.now()`, for its next request. */
export const timeLeft = (timeoutMs: number, beganAt: number): number =>
  Math.max(1, Math.floor(timeoutMs - (performance.now() - beganAt)));

const requestsAtOnce = 8;
/** Stores take turns of their own, and more of them: those that wait for a failover must not hold up the others. */
const storesAtOnce = 32;
const backoffMs = 50;
const backoffMaxMs = 1_000;
/** A node that does not answer for this long may hang. Another one is asked then. */
const patienceMs = 2_000;
/** The longest that a server may ask a client to wait before another attempt. */
const retryAfterMsMax = 30_000;

/** What another cluster or another program responds, once it has taken over the address of a node. */
const ofWrongNode = /^(internal|invalid_argument|runs_alone|unauthenticated|host_not_allowed)$/;

/** Sends requests to the nodes of a cluster until one answers, or until the time is over. */
export class Requests {
  readonly #options: RequestsOptions;
  readonly #session = new Session();
  readonly #turns = new Turns(requestsAtOnce);
  readonly #storeTurns = new Turns(storesAtOnce);
  readonly #pace = new Pace();
  readonly #storePace = new Pace();
  readonly #primaries: Primaries;
  /** The position of the given URL that gets the calls whose primary is not known. */
  #latest = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
    const { urls, discover, transport } = options;
    this.#primaries = new Primaries(urls, discover, async (url) => {
      const signal = AbortSignal.timeout(patienceMs);
      const { text } = await transport(`${url}/`, { headers: { accept: 'application/json' }, signal });
      return (JSON.parse(text) as { readonly fingerprint?: unknown }).fingerprint;
    });
  }

  paceOf(isStore?: boolean): Pace {
    return isStore ? this.#storePace : this.#pace;
  }

  /** Where a call about the space goes first. */
  urlOf(space: string): string {
    return this.#primaries.urlOf(space) ?? this.#options.urls[this.#latest]!;
  }

  /**
   * Rejects with the EngramError of the last attempt, with `deadline_exceeded`, or with the reason of the signal of the
   * call.
   */
  async send(call: Call): Promise<Answer> {
    const { timeoutMs = this.#options.timeoutMs, signal } = call;
    checkTimeout(timeoutMs);
    const late = new AbortController();
    const stopListening = onAbort(signal, () => late.abort(signal!.reason));
    const timer = abortAfter(late, timeoutMs);
    const pace = this.paceOf(call.isStore);
    const beganAt = pace.begin();
    let last: EngramError | undefined;
    let sent = 0;
    let refused = 0;
    try {
      return await this.persist(
        call,
        late.signal,
        () => (sent === 0 && pace.isTooLate(beganAt, timeoutMs) ? late.abort() : sent++),
        (error) => {
          last = error;
          if (!mayHaveArrived(error)) refused++;
          call.onFailure?.(error);
        },
      );
    } catch (thrown) {
      signal?.throwIfAborted();
      if (!(thrown instanceof EngramError || late.signal.aborted)) throw thrown;
      const error = thrown instanceof EngramError ? thrown : tooLate(timeoutMs, last, sent > 0);
      throw call.isWrite && (sent > refused || call.unsureSince?.()) ? indeterminate(error) : error;
    } finally {
      stopListening();
      clearTimeout(timer);
    }
  }

  /**
   * Repeats a call until it succeeds, fails for good, or `ended` aborts.
   *
   * @param onAttempt Called before each attempt, which it can prevent by aborting `ended`.
   * @param onFailure Called after each that has failed by itself.
   */
  persist(
    call: Call,
    ended: AbortSignal,
    onAttempt: () => void,
    onFailure: (error: EngramError) => void,
  ): Promise<Answer> {
    const { urls, timeoutMs, consistency } = this.#options;
    const pace = this.paceOf(call.isStore);
    return (call.isStore ? this.#storeTurns : this.#turns).run(ended, async () => {
      let primary = this.#primaries.urlOf(call.space);
      let first = this.#latest;
      for (let tries = 0, handshakesFailed = 0; ;) {
        const at = (first + tries) % urls.length;
        // The primary leaves half of the time for the given URLs. Once all of those have been asked, each may take its time.
        const ms = primary
          ? Math.min(patienceMs, Math.ceil((call.timeoutMs ?? timeoutMs) / 2))
          : patienceMs * Number(urls.length > 1 && tries < urls.length);
        onAttempt();
        ended.throwIfAborted();
        try {
          const sentAt = performance.now();
          const url = primary ?? urls[at]!;
          const answer = await this.#fetch(url, call, ended, ms);
          pace.succeeded(performance.now() - sentAt);
          if (!primary) this.#latest = at;
          if (consistency === 'any' || !isPartial(answer)) return answer;
          return (call.avoidsPartial && (await this.#askOthers(url, call, ended))) || answer;
        } catch (error) {
          if (!(error instanceof EngramError)) throw error;
          const mayPass = isTransient(error) || isOfTls(error) || (primary && ofWrongNode.test(error.code));
          // Another node would only forward the call to an overloaded primary.
          const leaves = primary !== undefined && mayPass && !isOverload(error);
          if (leaves) this.#primaries.failed(primary!);
          ended.throwIfAborted();
          onFailure(error);
          handshakesFailed = isOfTls(error) && !primary ? handshakesFailed + 1 : 0;
          if (!mayPass || handshakesFailed === urls.length) throw error;
          // A call that gives up pauses too, or the next one would take its place at once.
          if (!leaves || 'retryAfterMs' in error.details) await pause(waitOf(error, primary ? 0 : tries++), ended);
          if (isOverload(error) && !call.isBulk && !pace.mayRetry()) throw error;
          if (leaves) [first, primary] = [this.#latest + Number(urls[this.#latest] === primary), undefined];
        }
      }
    });
  }

  /**
   * Opens an answer that has no end, at the node that answered last. Every other attempt asks the next node. Rejects with an
   * EngramError, or with that of `fetch`.
   */
  async stream(path: string, lastEventId: string | undefined, signal: AbortSignal): Promise<Chunks> {
    const { urls, fetch } = this.#options;
    const url = urls[this.#latest]!;
    this.#latest = (this.#latest + 1) % urls.length;
    const headers = { ...this.#options.headers, ...(lastEventId !== undefined && { 'last-event-id': lastEventId }) };
    const response = await fetch(url + path, { headers, signal, redirect: 'manual' }).catch((cause: unknown) => {
      // With several URLs, a refused certificate is left to the next attempt.
      throw urls.length > 1 || cause instanceof EngramError ? cause : noAnswer(url, cause);
    });
    const { status, body } = response;
    if (status >= 300 || status === 0) throw errorOf(status, await textOf(response), url);
    if (body === null) throw notOfNode(`${url} answered an empty body`);
    return body.getReader();
  }

  /** Asks each other given URL once. Undefined if none has a complete response in time. Rejects if one knows that nothing is there. */
  async #askOthers(asked: string, call: Call, ended: AbortSignal): Promise<Answer | undefined> {
    for (const url of this.#options.urls) {
      if (url === asked || ended.aborted) continue;
      try {
        const answer = await this.#fetch(url, call, ended, patienceMs);
        if (!isPartial(answer)) return answer;
      } catch (error) {
        if (isAbsent(error)) throw error;
      }
    }
    call.signal?.throwIfAborted();
    return undefined;
  }

  /** @param ms The time limit of this attempt; 0 for none. */
  async #fetch(url: string, call: Call, ended: AbortSignal, ms: number): Promise<Answer> {
    const { transport, consistency } = this.#options;
    const { method = 'GET', path, body } = call;
    const session = this.#session.header(call.isStore);
    const unsureSince = call.unsureSince?.();
    const late = new AbortController();
    const sent = {
      method,
      headers: {
        accept: `application/json${call.marksItems ? '' : '; partial=header'}`,
        ...(body !== undefined && { 'content-type': 'application/json' }),
        ...this.#options.headers,
        ...(consistency !== undefined && { 'x-engram-consistency': consistency }),
        ...(call.idempotencyKey && { 'idempotency-key': call.idempotencyKey }),
        // The node refuses the retry if the space was deleted meanwhile.
        ...(unsureSince !== undefined && { 'x-engram-retry-age': String(Math.ceil(performance.now() - unsureSince)) }),
        ...(session !== '' && { [sessionHeader]: session }),
      },
      signal: late.signal,
      ...(body !== undefined && { body: typeof body === 'function' ? (body as () => string)() : jsonOf(body) }),
    };
    const timer = ms && abortAfter(late, ms);
    const stopListening = onAbort(ended, () => late.abort(ended.reason));
    let received: Received;
    try {
      received = await transport(url + path, sent);
    } catch (cause) {
      // A `fetch` of the caller may know better what is wrong.
      throw cause instanceof EngramError ? cause : noAnswer(url, cause);
    } finally {
      stopListening();
      clearTimeout(timer);
    }
    const { status, header, text } = received;
    // Browsers hide the status of a redirection.
    if (status >= 300 || status === 0) throw errorOf(status, text, url);
    this.#session.record(header(sessionHeader), session);
    this.#primaries.learn(url, header(primaryHeader));
    return { header, body: text === '' ? undefined : parsed(text, url) };
  }
}

/** `AbortSignal.timeout` cannot be cancelled: it would keep each finished request in memory, and then abort it. */
function abortAfter(late: AbortController, ms: number): ReturnType<typeof setTimeout> {
  return setTimeout(() => late.abort(new Error('timeout')), ms);
}

/** A part of the time is random, so that clients do not return together. */
export function waitOf({ details }: EngramError, tries: number): number {
  const { retryAfterMs } = details;
  const ms = Math.min(backoffMs * 2 ** tries, backoffMaxMs);
  return Math.max(Math.min(Number(retryAfterMs) || 0, retryAfterMsMax), ms / 2) + (ms * Math.random()) / 2;
}

/** Resolves after a time. Rejects with the reason of the signal if that comes first. */
export function pause(ms: number, ended?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => (stopListening(), resolve()), ms);
    const stopListening = onAbort(ended, () => (clearTimeout(timer), reject(ended!.reason as Error)));
  });
}

function parsed(text: string, url: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw notOfNode(`${url} answered something that is not JSON`, cause);
  }
}
