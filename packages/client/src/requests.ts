import { checkTimeout, EngramError, fieldError, notNodeHint } from './engram-error.js';
import { onAbort } from './on-abort.js';
import { Primaries, primaryHeader } from './primaries.js';
import { Session, sessionHeader } from './session.js';
import { Turns } from './turns.js';
import { errorOf } from './wire.js';

/** What `fetch` needs to do. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** What an answer is read with. */
export type Chunks = ReadableStreamDefaultReader<Uint8Array>;

/** A request. Each of them can be repeated without changing more than once. */
export interface Call {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** With its query. */
  readonly path: string;
  /** Becomes JSON. A function returns the JSON for each attempt. */
  readonly body?: object | (() => string);
  /** Whether it only stores memories, and so does not depend on earlier writes. */
  readonly isStore?: boolean;
  /** For a store: when the first attempt that may have succeeded was sent, by `performance.now()`. Undefined without one. */
  readonly unsureSince?: () => number | undefined;
  /** Told of each attempt of `send` that failed and is repeated. */
  readonly onFailure?: (error: EngramError) => void;
  /** The space that it is about, whose primary answers fastest. */
  readonly space?: string;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** An answer with a status below 400. */
export interface Answer {
  readonly headers: Headers;
  /** The JSON of the body; undefined if there is none. */
  readonly body: unknown;
}

export interface RequestsOptions {
  /** Without a slash at the end. */
  readonly urls: readonly string[];
  /** Whether requests may go to the addresses that nodes advertise. */
  readonly discover: boolean;
  readonly key: string | undefined;
  readonly consistency?: string | undefined;
  readonly timeoutMs: number;
  readonly fetch: Fetch;
}

const requestsAtOnce = 8;
/** Stores take turns of their own, and more of them: those that wait for a failover must not hold up the others. */
const storesAtOnce = 32;
const backoffMs = 50;
const backoffMaxMs = 1_000;
/** A node that does not answer for this long may hang. Another one is asked then. */
const patienceMs = 2_000;
/** The longest that a server may ask a client to wait before another attempt. */
const retryAfterMsMax = 30_000;
/** A page of the longest memories is smaller. */
const answerBytesMax = 64 * 1_048_576;

/** What another cluster or another program responds, once it has taken over the address of a node. */
const ofWrongNode = /^(internal|invalid_argument|runs_alone|unauthenticated|host_not_allowed)$/;

/** Sends requests to the nodes of a cluster until one answers, or until the time is over. */
export class Requests {
  readonly #options: RequestsOptions;
  readonly #session = new Session();
  readonly #turns = new Turns(requestsAtOnce);
  readonly #storeTurns = new Turns(storesAtOnce);
  readonly #primaries: Primaries;
  /** The position of the given URL that gets the calls whose primary is not known. */
  #latest = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
    const { urls, discover, fetch } = options;
    this.#primaries = new Primaries(urls, discover, async (url) => {
      const signal = AbortSignal.timeout(patienceMs);
      const response = await fetch(`${url}/`, { headers: { accept: 'application/json' }, redirect: 'manual', signal });
      return (JSON.parse(await textOf(response)) as { readonly fingerprint?: unknown }).fingerprint;
    });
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
    let last: EngramError | undefined;
    try {
      return await this.persist(call, late.signal, (error) => {
        last = error;
        call.onFailure?.(error);
      });
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof EngramError || !late.signal.aborted) throw error;
      throw tooLate(timeoutMs, last);
    } finally {
      stopListening();
      clearTimeout(timer);
    }
  }

  /** Repeats a call until it succeeds, fails for good, or `ended` aborts. Reports each failure that it may get over. */
  persist(call: Call, ended: AbortSignal, onFailure: (error: EngramError) => void): Promise<Answer> {
    const { urls } = this.#options;
    return (call.isStore ? this.#storeTurns : this.#turns).run(ended, async () => {
      const primary = this.#primaries.urlOf(call.space);
      let first = this.#latest;
      if (primary !== undefined) {
        const outcome = await this.#attemptPrimary(primary, call, ended);
        if (!(outcome instanceof EngramError)) return outcome;
        onFailure(outcome);
        if (outcome.details['retryAfterMs'] !== undefined) await pause(waitOf(outcome, 0), ended);
        first = this.#latest + Number(urls[this.#latest] === primary);
      }
      for (let tries = 0; ; tries++) {
        const outcome = await this.#attempt(call, first, tries, ended);
        if (!(outcome instanceof EngramError)) return outcome;
        onFailure(outcome);
        await pause(waitOf(outcome, tries), ended);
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
    const headers = { ...this.#headers(), ...(lastEventId !== undefined && { 'last-event-id': lastEventId }) };
    const response = await fetch(url + path, { headers, signal, redirect: 'manual' });
    const { status, body } = response;
    if (status >= 300 || status === 0) throw errorOf(status, await textOf(response), url);
    if (body === null) throw notOfNode(url, 'an empty body');
    return body.getReader();
  }

  #headers(): Record<string, string> {
    const { key } = this.#options;
    return key === undefined ? {} : { authorization: `Bearer ${key}` };
  }

  /** Returns an error that may be the fault of the address, after which a given URL is tried. Throws all others. */
  async #attemptPrimary(url: string, call: Call, ended: AbortSignal): Promise<Answer | EngramError> {
    // Half of the time is left for the given URLs.
    const ms = Math.min(patienceMs, Math.ceil((call.timeoutMs ?? this.#options.timeoutMs) / 2));
    try {
      return await this.#fetch(url, call, ended, ms);
    } catch (error) {
      if (!(error instanceof EngramError) || !(isTransient(error) || ofWrongNode.test(error.code))) throw error;
      this.#primaries.failed(url);
      ended.throwIfAborted();
      return error;
    }
  }

  /** Returns an error after which another attempt can succeed, and throws all others. */
  async #attempt(call: Call, first: number, tries: number, ended: AbortSignal): Promise<Answer | EngramError> {
    const { urls } = this.#options;
    const at = (first + tries) % urls.length;
    // Once all have been asked, each may take its time.
    const isFirstRound = urls.length > 1 && tries < urls.length;
    try {
      const answer = await this.#fetch(urls[at]!, call, ended, isFirstRound ? patienceMs : 0);
      this.#latest = at;
      return answer;
    } catch (error) {
      ended.throwIfAborted();
      if (!(error instanceof EngramError) || !isTransient(error)) throw error;
      return error;
    }
  }

  /** @param ms The time limit of this attempt; 0 for none. */
  async #fetch(url: string, call: Call, ended: AbortSignal, ms: number): Promise<Answer> {
    const { fetch, consistency } = this.#options;
    const { method, path, body } = call;
    const session = this.#session.header(call.isStore);
    const unsureSince = call.unsureSince?.();
    const late = new AbortController();
    const init: RequestInit = {
      method,
      // Nodes never redirect, and whoever does would get the memory.
      redirect: 'manual',
      headers: {
        accept: 'application/json',
        ...(body !== undefined && { 'content-type': 'application/json' }),
        ...this.#headers(),
        ...(consistency !== undefined && { 'x-engram-consistency': consistency }),
        // The node refuses the retry if the space was deleted meanwhile.
        ...(unsureSince !== undefined && { 'x-engram-retry-age': String(Math.ceil(performance.now() - unsureSince)) }),
        ...(session !== '' && { [sessionHeader]: session }),
      },
      signal: ms ? AbortSignal.any([ended, late.signal]) : ended,
      ...(body !== undefined && { body: typeof body === 'function' ? (body as () => string)() : jsonOf(body) }),
    };
    const timer = ms && abortAfter(late, ms);
    let response: Response;
    let text: string;
    try {
      response = await fetch(url + path, init);
      text = await textOf(response);
    } catch (cause) {
      // A `fetch` of the caller may know better what is wrong.
      throw cause instanceof EngramError ? cause : noAnswer(url, cause);
    } finally {
      clearTimeout(timer);
    }
    const { status, headers } = response;
    // Browsers hide the status of a redirection.
    if (status >= 300 || status === 0) throw errorOf(status, text, url);
    this.#session.record(headers.get(sessionHeader), session);
    this.#primaries.learn(url, headers.get(primaryHeader));
    return { headers, body: text === '' ? undefined : parsed(text, url) };
  }
}

/** `AbortSignal.timeout` cannot be cancelled: it would keep each finished request in memory, and then abort it. */
function abortAfter(late: AbortController, ms: number): ReturnType<typeof setTimeout> {
  return setTimeout(() => late.abort(new Error('timeout')), ms);
}

/** Whether another attempt can succeed. */
export function isTransient({ retryable, code }: EngramError): boolean {
  return retryable || code === 'deadline_exceeded';
}

export function jsonOf(body: unknown): string {
  try {
    return JSON.stringify(body);
  } catch (cause) {
    // Only a failure pays for the search of the field: it is the last one that is visited.
    let field = '';
    let value: unknown;
    try {
      JSON.stringify(body, (key, visited: unknown) => ((field = key), (value = visited)));
    } catch {
      // The same failure as before.
    }
    throw typeof value === 'bigint'
      ? fieldError(
          field,
          `the field ${JSON.stringify(field)} is a bigint, which a JSON number would round`,
          `Send it as a string: "${value}".`,
        )
      : new EngramError('invalid_argument', `the request cannot be written as JSON: ${String(cause)}`, {
          hint: 'Send plain data, without circular references.',
          cause,
        });
  }
}

/** Half of the time is random, so that clients do not return together. */
export function waitOf({ details }: EngramError, tries: number): number {
  const { retryAfterMs } = details;
  const ms = Math.min(backoffMs * 2 ** tries, backoffMaxMs);
  return Math.max(Math.min(Number(retryAfterMs) || 0, retryAfterMsMax), (ms * (1 + Math.random())) / 2);
}

/** Resolves after a time. Rejects with the reason of the signal if that comes first. */
export function pause(ms: number, ended = new AbortController().signal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = (): void => (clearTimeout(timer), reject(ended.reason as Error));
    const timer = setTimeout(() => (ended.removeEventListener('abort', end), resolve()), ms);
    ended.addEventListener('abort', end);
    if (ended.aborted) end();
  });
}

/** A small compressed answer can be long. */
async function textOf({ body }: Response): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  let bytes = 0;
  const chunks = body?.getReader();
  for (let part = await chunks?.read(); part?.value !== undefined; part = await chunks!.read()) {
    bytes += part.value.length;
    if (bytes > answerBytesMax) {
      await chunks!.cancel();
      throw new EngramError('payload_too_large', `the response has more than ${answerBytesMax} bytes`, {
        hint: 'Ask for fewer memories at once.',
      });
    }
    text += decoder.decode(part.value, { stream: true });
  }
  return text + decoder.decode();
}

function parsed(text: string, url: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw notOfNode(url, 'something that is not JSON', cause);
  }
}

function notOfNode(url: string, what: string, cause?: unknown): EngramError {
  return new EngramError('internal', `${url} answered ${what}`, {
    hint: notNodeHint,
    cause,
  });
}

function noAnswer(url: string, cause: unknown): EngramError {
  // `fetch` hides what happened in the cause of its error.
  const { message, cause: below } = cause as Error;
  const { code, message: detail } = (below ?? {}) as { readonly code?: string; readonly message?: string };
  return new EngramError('unavailable', `no node responds at ${url}: ${detail || code || message}`, {
    hint: 'Start one with `engram start`, or correct the URL of the client.',
    retryable: true,
    cause,
  });
}

/** Whether a write that failed may have happened: its node says so, or it got no response. */
export function mayHaveArrived({ code, cause, details }: EngramError): boolean {
  if (details['indeterminate'] === true) return true;
  if (code !== 'unavailable' || cause === undefined) return false;
  return !/^(ECONNREFUSED|ENOTFOUND)$/.test((cause as { cause?: { code?: string } }).cause?.code ?? '');
}

export function tooLate(timeoutMs: number, last: EngramError | undefined): EngramError {
  return new EngramError(
    'deadline_exceeded',
    `no node responded within ${timeoutMs} ms${last === undefined ? '' : `. The last attempt: ${last.message}`}`,
    {
      hint: last?.hint ?? 'Increase `timeoutMs`.',
      retryable: true,
      details: { ...last?.details },
      cause: last,
    },
  );
}
