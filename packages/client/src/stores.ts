import { BySpace } from './by-space.js';
import { checkTimeout, EngramError } from './engram-error.js';
import { indeterminate, isOverload, isTransient, mayHaveArrived, tooLate } from './failures.js';
import { nextId } from './ids.js';
import { jsonOf } from './json.js';
import type { AtLevel, PutDetails, StoredMemory, WithinTime } from './memories.js';
import { onAbort } from './on-abort.js';
import { slowMsOf, type Pace } from './pace.js';
import { waitOf, type Requests } from './requests.js';
import { errorIn, memoryOf, query, type WireError, type WireMemory } from './wire.js';

const batchMax = 64;
/** At most 768 KB of UTF-8, below the 1 MB that proxies accept by default. A longer memory goes alone. */
const charactersMax = 256_000;
/** While fewer calls are in flight to a node, a further one is sent at once. */
const fewCalls = 4;
/** After a response, its callers get this many microtasks to make their next calls, which then join the next batch. */
const callerHops = 16;
/** As the server has it. The result of a batch item does not repeat it. */
const defaultConfidence = 0.7;

/** What names a memory: an id of this client, an id of the caller, or a key. */
type Name = 'new' | 'id' | 'key';

/**
 * One call of `remember` or `put`. It takes effect once, however often it is sent. A node knows a memory by its id, in any request.
 * It knows a put by the idempotency key of its request and its index there, so a put keeps both once it may have happened.
 */
interface Store {
  readonly space: string;
  readonly json: string;
  readonly name: Name;
  /** Whether it needs a request of its own. */
  readonly isAlone: boolean;
  /** Of a put that has been sent. */
  idempotencyKey: string | undefined;
  /** In its latest request. */
  index: number;
  /** Attempts that are not known to have failed. */
  unsure: number;
  /** When the first of them was sent. */
  sentAt: number;
  readonly query: string;
  beganAt: number;
  /** Whether its time stands still while a burst is worked off before it. That ends when it is sent. */
  isPatient: boolean;
  readonly timeoutMs: number;
  /** A request that takes longer holds up no other calls. */
  readonly slowMs: number;
  /** Whether it shares requests only with calls of its space, which may be the one that fails. */
  isApart: boolean;
  tries: number;
  lastError?: EngramError;
  /** The lane in which it waits. */
  waiting?: BySpace<Store>;
  /** Tells the request that carries it that the call has ended. */
  onEnd?: (() => void) | undefined;
  isEnded: boolean;
  end(memory: StoredMemory | undefined, error?: unknown): void;
}

/** Calls that may share a request. */
interface Lane {
  readonly waiting: BySpace<Store>;
  inFlight: number;
}

interface WireResult extends Pick<WireMemory, 'stored_at'> {
  readonly outcome: string;
  readonly error?: WireError;
}

function noteFailure(store: Store, error: EngramError): void {
  store.lastError = error;
  if (!mayHaveArrived(error)) store.unsure--;
}

/** A node refuses each `null` by itself, which keeps the place of a put that has ended. */
function arrayOf(stores: readonly Store[]): string {
  const items: string[] = [];
  for (const { index, json } of stores) items[index] = json;
  return `[${Array.from(items, (json = 'null') => json).join()}]`;
}

/** Names the id, with which the caller can repeat a write that may have happened. */
function fail(store: Store, error: unknown = tooLate(store.timeoutMs, store.lastError, store.sentAt > 0)): void {
  const isUnsure = store.unsure > 0 && error instanceof EngramError;
  store.end(undefined, isUnsure ? indeterminate(error, (JSON.parse(store.json) as WireMemory).id) : error);
}

/**
 * Sends concurrent stores in batches, by primary. A call waits only for requests that are in flight, never for further
 * calls. Each keeps its own result, deadline and signal.
 */
export class Stores {
  readonly #requests: Requests;
  readonly #pace: Pace;
  readonly #timeoutMs: number;
  readonly #isPatient: boolean;
  readonly #lanes = new Map<string, Lane>();

  /** @param isPatient Whether the caller has left the timeout to this library. */
  constructor(requests: Requests, timeoutMs: number, isPatient: boolean) {
    this.#requests = requests;
    this.#pace = requests.paceOf(true);
    this.#timeoutMs = timeoutMs;
    this.#isPatient = isPatient;
  }

  /** @param fields The memory as the server takes it, with an id or a key. */
  store(space: string, fields: object, name: Name, options: PutDetails & AtLevel & WithinTime): Promise<StoredMemory> {
    const { ack, ifVersion, signal, timeoutMs = this.#timeoutMs } = options;
    return new Promise((resolve, reject) => {
      checkTimeout(timeoutMs);
      signal?.throwIfAborted();
      const json = jsonOf(fields);
      const store: Store = {
        space,
        json,
        name,
        // The correction of a version gets its key from the server, which the result of a batch would not tell.
        isAlone: ifVersion !== undefined || json.includes('sedes":":key:'),
        idempotencyKey: undefined,
        index: 0,
        query: query({ ack, if_version: ifVersion === null ? 'none' : ifVersion }),
        beganAt: this.#pace.begin(),
        isPatient: this.#isPatient && options.timeoutMs === undefined,
        timeoutMs,
        slowMs: slowMsOf(timeoutMs),
        unsure: 0,
        sentAt: 0,
        isApart: false,
        tries: 0,
        isEnded: false,
        end(memory, error) {
          if (store.isEnded) return;
          store.isEnded = true;
          clearTimeout(timer);
          stopListening();
          store.waiting?.delete(store);
          store.onEnd?.();
          if (memory === undefined) reject(error as Error);
          else resolve(memory);
        },
      };
      const stopListening = onAbort(signal, () => store.end(undefined, signal!.reason));
      let { beganAt } = store;
      const expire = (): void => {
        const gainedMs = this.#startOf(store) - beganAt;
        beganAt += gainedMs;
        if (gainedMs >= 1) timer = setTimeout(expire, Math.ceil(gainedMs));
        else fail(store);
      };
      let timer = setTimeout(expire, timeoutMs);
      this.#enqueue(store);
    });
  }

  /** From when the time of a call counts. */
  #startOf({ beganAt, isPatient }: Store): number {
    return isPatient ? beganAt + this.#pace.workedOffMs : beganAt;
  }

  #enqueue(store: Store): void {
    if (store.isEnded) return;
    if (store.isAlone) return this.#sendAlone(store);
    const { space, isApart, query, slowMs, name, idempotencyKey } = store;
    const key = `${isApart ? space : this.#requests.urlOf(space)} ${query} ${slowMs} ${idempotencyKey ?? name === 'key'}`;
    const lane = this.#lanes.get(key) ?? { waiting: new BySpace<Store>(), inFlight: 0 };
    this.#lanes.set(key, lane);
    store.waiting = lane.waiting.add(store);
    // Calls of the same turn of the event loop go together.
    if (lane.waiting.size === 1 || lane.waiting.size === batchMax) void Promise.resolve().then(() => this.#flush(key));
  }

  #flush(key: string): void {
    const lane = this.#lanes.get(key);
    if (lane === undefined) return;
    const { waiting } = lane;
    while (waiting.size > 0 && lane.inFlight < (waiting.size < batchMax ? fewCalls : 2 * batchMax)) {
      const batch: Store[] = [];
      let characters = 0;
      for (const store of waiting) {
        if (!this.#keeps(store)) continue;
        characters += store.json.length;
        if (batch.length > 0 && characters > charactersMax) break;
        waiting.delete(store);
        store.beganAt = this.#startOf(store);
        store.isPatient = false;
        if (batch.push(store) === batchMax) break;
      }
      if (batch.length === 0) break;
      // A batch that is full by its length counts like one that is full by its count.
      const load = characters > charactersMax ? batchMax : batch.length;
      lane.inFlight += load;
      void this.#send(batch).then(async () => {
        for (let hop = 0; hop < callerHops; hop++) await Promise.resolve();
        lane.inFlight -= load;
        this.#flush(key);
      });
    }
    if (lane.inFlight === 0) this.#lanes.delete(key);
  }

  /** Ends a call that is not worth sending. One that waits for a failover uses all of its time. */
  #keeps(store: Store): boolean {
    const { lastError, timeoutMs } = store;
    if (
      !store.isEnded &&
      (!lastError || isOverload(lastError)) &&
      this.#pace.isTooLate(this.#startOf(store), timeoutMs)
    )
      fail(store);
    return !store.isEnded;
  }

  /** Resolves when the request has ended, or has become slow. */
  #send(batch: readonly Store[]): Promise<void> {
    const [first] = batch as [Store];
    const isRepeat = first.idempotencyKey !== undefined;
    const isSingle = batch.length === 1 && !isRepeat;
    const idempotencyKey = first.name === 'key' ? (first.idempotencyKey ?? nextId()) : undefined;
    if (!isRepeat) for (const [index, store] of batch.entries()) Object.assign(store, { idempotencyKey, index });
    const cancel = new AbortController();
    let left = batch.length;
    let sent = batch;
    for (const store of batch) store.onEnd = () => void (--left === 0 && cancel.abort());
    return new Promise((release) => {
      let slow: ReturnType<typeof setTimeout> | undefined;
      const onSlow = (): void => {
        release();
        // One space without a primary delays the response for all, so each space gets a request of its own.
        if (batch.some(({ space }) => space !== first.space)) cancel.abort();
      };
      let unsureSince: number | undefined;
      const request = this.#requests.persist(
        {
          method: 'POST',
          path: `/api/v1/memory${isSingle ? '' : '/batch'}${first.query}`,
          space: first.space,
          isStore: true,
          idempotencyKey,
          timeoutMs: first.slowMs * 4,
          unsureSince: () => unsureSince,
          body: () => (isSingle ? first.json : arrayOf(sent)),
        },
        cancel.signal,
        () => {
          sent = batch.filter((store) => this.#keeps(store));
          if (idempotencyKey === undefined) for (const [index, store] of sent.entries()) store.index = index;
          const now = performance.now();
          unsureSince = undefined;
          for (const store of sent)
            if (store.unsure++ === 0) store.sentAt = now;
            else unsureSince = Math.min(unsureSince ?? now, store.sentAt);
          // Where all requests are slow, more of them would not help.
          slow ??= setTimeout(onSlow, first.slowMs + Math.min(first.slowMs, 2 * this.#pace.latencyMs));
        },
        (error) => {
          for (const store of sent) noteFailure(store, error);
          // The calls behind it wait as long as the node has asked.
          if (isOverload(error)) slow = void clearTimeout(slow);
        },
      );
      const finish = (each: (store: Store) => void): void => {
        clearTimeout(slow);
        for (const store of batch) store.onEnd = undefined;
        sent.forEach(each);
        release();
      };
      request
        .then(({ body }) =>
          finish((store) =>
            isSingle
              ? store.end(memoryOf(body as WireMemory))
              : this.#settle(store, (body as WireResult[])?.[store.index]),
          ),
        )
        .catch((error: unknown) =>
          finish((store) => {
            if (cancel.signal.aborted) this.#sendApart(store);
            else if (isSingle || /^(overloaded|unavailable)$/.test((error as EngramError).code)) fail(store, error);
            // The server or a proxy may refuse the batch and accept its parts.
            else this.#sendAlone(store, error as EngramError);
          }),
        );
    });
  }

  #settle(store: Store, result: WireResult | undefined): void {
    const error = result?.error && errorIn(result.error);
    if (store.isEnded) return;
    if (error !== undefined) noteFailure(store, error);
    if (error !== undefined && isTransient(error) && (!isOverload(error) || this.#pace.mayRetry(1 / batchMax))) {
      const pause = setTimeout(() => this.#sendApart(store), waitOf(error, store.tries++));
      store.onEnd = () => clearTimeout(pause);
    } else if (error !== undefined && !/^(invalid_argument|payload_too_large)$/.test(error.code)) fail(store, error);
    else if (result?.outcome === 'stored' || (result?.outcome === 'already_stored' && store.name !== 'id')) {
      const draft = JSON.parse(store.json) as Partial<WireMemory> & { readonly key?: string };
      const keyed = store.name === 'key' && { metadata: { 'engram.key': draft.key, ...draft.metadata } };
      const defaults = { tags: [], confidence: defaultConfidence, when: result.stored_at };
      store.end(memoryOf({ ...defaults, ...draft, ...keyed, ...result } as WireMemory));
    }
    // Only a request of its own returns the memory that another call has stored, or an error that does not speak of the batch.
    else this.#sendAlone(store, error);
  }

  /** @param error Why its batch has failed. */
  #sendAlone(store: Store, error?: EngramError): void {
    // Under another idempotency key, a put that may have happened could happen twice.
    const hasNodeFailed = error?.code === 'internal' && 'requestId' in error.details;
    if (store.idempotencyKey !== undefined && (store.unsure > 0 || hasNodeFailed)) fail(store, error);
    store.idempotencyKey = undefined;
    if (!store.isEnded) void this.#send([store]);
  }

  #sendApart(store: Store): void {
    store.isApart = true;
    this.#enqueue(store);
  }
}
