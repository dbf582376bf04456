import { checkOptions } from './check-options.js';
import { checkTimeout, EngramError, fieldError, notOfNode, optionError } from './engram-error.js';
import {
  deleteSpace,
  forgetMatching,
  type DeleteSpaceOptions,
  type ForgetFilter,
  type ForgetMatchingOptions,
  type Forgotten,
} from './erasure.js';
import { readEvents } from './events.js';
import { isAbsent } from './failures.js';
import { checkFilter, filterNames, inPath } from './filter.js';
import { nextId } from './ids.js';
import { jsonOf } from './json.js';
import type {
  AtLevel,
  ClusterEvent,
  Cue,
  Draft,
  FoundMemory,
  History,
  InSpace,
  ListFrom,
  MemoryDetails,
  Page,
  Progress,
  PutDetails,
  RecallAnswer,
  RecallFrom,
  Space,
  SpaceList,
  SpacesFrom,
  StoredMemory,
  WithinTime,
} from './memories.js';
import { isPartial, Requests, type Answer, type Call, timeLeft } from './requests.js';
import { storeAll, type Retries } from './store-all.js';
import { Stores } from './stores.js';
import { isNode, overFetch, overNodeHttp, type Fetch } from './transport.js';
import {
  answerOf,
  cueFields,
  draftFields,
  filterFields,
  memoryOf,
  query,
  type WireAnswer,
  type WireMemory,
} from './wire.js';

/** Options of an `EngramClient`. */
export interface EngramClientOptions {
  /** The URL of a node, or of several nodes of one cluster. @default 'http://127.0.0.1:7432' */
  readonly url?: string | readonly string[];
  /** The key that proves who calls, `engram_…`. @default none */
  readonly key?: string | undefined;
  /** The space of calls that name none. @default 'default' */
  readonly space?: string;
  /** Milliseconds for all attempts of a call, a failover included. @default 10000 */
  readonly timeoutMs?: number;
  /**
   * Which replicas may answer a read. With `primary`, a get, a list or a history is current or fails, unless its space has the
   * policy `available`. `any` accepts stale data. `linearizable` never answers with stale data, and recalls from one space at a time.
   * @default 'primary'
   */
  readonly consistency?: 'primary' | 'any' | 'linearizable';
  /**
   * Whether calls may go to a primary that has none of the given URLs. Its address is checked first, without the key, and is called
   * with HTTPS if a given URL has it. Turn it off if all requests must pass a proxy.
   * @default true, except in a web page and with a `fetch` of your own
   */
  readonly discover?: boolean;
  /** Sends all requests. @default `node:http` in Node.js, and elsewhere the `fetch` of the runtime */
  readonly fetch?: Fetch;
}

/** The key of an option that only Engram's own programs give: headers for each request. A `fetch` that adds them would cost `node:http`. */
const ownHeaders = Symbol.for('engram.client.headers');

const optionNames = ['url', 'key', 'space', 'timeoutMs', 'consistency', 'discover', 'fetch'] as const;
const readNames = ['space', 'timeoutMs', 'signal'] as const;
const writeNames = [...readNames, 'ack'] as const;
const detailNames = [...writeNames, 'tags', 'confidence', 'whenMs', 'embedding', 'metadata'] as const;
const rememberNames = ['id', ...detailNames] as const;
const putNames = ['ifVersion', ...detailNames] as const;
const forgetNames = [...writeNames, 'dryRun'] as const;
const recallNames = [...readNames, 'limit', 'minConfidence', 'explain'] as const;
const allNames = [...readNames, 'tag', 'order', 'after', ...filterNames] as const;
const listNames = [...allNames, 'limit'] as const;
const cueNames: readonly (keyof Cue)[] = ['text', 'embedding', 'tags', 'superseded'];

const keyedPath = '/api/v1/keyed-memory';
/** A server needs some time to report what it could not reach. */
const shareOfServer = 0.8;
/** How long a server searches if nobody says otherwise. */
const recallMsMax = 5_000;

/**
 * The memories of an Engram server. The calls are those of `openMemoryNode()` in `@engram/engine`.
 *
 * Each call is repeated until a node answers or the time is over, and no attempt stores a memory twice. Reads see the
 * earlier writes of the same client on every node. Calls reject with an `EngramError`: `code` is for programs, `hint` says
 * what to do.
 */
export class EngramClient {
  readonly #requests: Requests;
  readonly #stores: Stores;
  readonly #space: string;
  readonly #timeoutMs: number;

  /** @throws EngramError `invalid_options` if an option has no meaning */
  constructor(options: EngramClientOptions | string = {}) {
    const given = typeof options === 'string' ? { url: options } : options;
    checkOptions('EngramClient', given, optionNames);
    const { url = 'http://127.0.0.1:7432', key, space = 'default', timeoutMs = 10_000, consistency } = given;
    const urls = (typeof url === 'string' ? [url] : [...url]).map(nodeUrl);
    if (urls.length === 0) throw optionError('url', 'must name at least one node');
    checkTimeout(timeoutMs, 1);
    // Nodes refuse cross-origin requests, and a `fetch` of the caller may add credentials to any request.
    const { discover = given.fetch === undefined && !('document' in globalThis) } = given;
    if (typeof discover !== 'boolean') throw optionError('discover', `must be true or false, not ${String(discover)}`);
    if (![undefined, 'primary', 'any', 'linearizable'].includes(consistency))
      throw optionError('consistency', `must be primary, any or linearizable, not ${String(consistency)}`);
    this.#space = space;
    this.#timeoutMs = timeoutMs;
    // Browsers refuse a `fetch` that is called as a method of something else.
    const fetch: Fetch = given.fetch ?? ((to, init) => globalThis.fetch(to, init));
    const transport = given.fetch === undefined && isNode() ? overNodeHttp : overFetch(fetch);
    const headers = {
      ...(key !== undefined && { authorization: `Bearer ${key}` }),
      ...(given as { readonly [ownHeaders]?: Record<string, string> })[ownHeaders],
    };
    this.#requests = new Requests({ urls, discover, headers, consistency, timeoutMs, transport, fetch });
    this.#stores = new Stores(this.#requests, timeoutMs, given.timeoutMs === undefined);
  }

  /** Stores a text, and resolves when it is durable. Concurrent calls share requests. */
  async remember(content: string, details: MemoryDetails & AtLevel & WithinTime = {}): Promise<StoredMemory> {
    checkOptions('remember', unmarked(details), rememberNames);
    const { ack: _ack, timeoutMs: _timeoutMs, signal: _signal, ...given } = details;
    const draft = this.#complete(Object.assign(given, { content }));
    return this.#stores.store(draft.space, draftFields(draft), given.id === undefined ? 'new' : 'id', details);
  }

  /**
   * Stores any number of memories, several hundred in a request. Rejects when the server cannot be reached; repeat it with
   * the same ids then, and nothing is stored twice. Memories that the server refuses are in the result. A draft that
   * cannot be sent rejects the call, with its `index` and the number `stored` in the details.
   */
  async rememberMany(
    drafts: Iterable<Draft> | AsyncIterable<Draft>,
    options: InSpace &
      AtLevel &
      WithinTime & { /** Called after each request. */ readonly onProgress?: (progress: Progress) => void } = {},
  ): Promise<Progress> {
    checkOptions('rememberMany', options, [...writeNames, 'onProgress']);
    const { space, ack, timeoutMs, signal, onProgress } = options;
    const complete = (draft: Draft): string => jsonOf(draftFields(this.#complete(draft, space)));
    const send = async (group: readonly string[], retries: Retries): Promise<unknown> =>
      (
        await this.#requests.send({
          method: 'POST',
          path: `/api/v1/memory/batch${query({ ack })}`,
          body: (): string => `[${group.join()}]`,
          isStore: true,
          isWrite: true,
          isBulk: true,
          timeoutMs,
          signal,
          ...retries,
        })
      ).body;
    return storeAll(drafts, { complete, send, onProgress });
  }

  /** Replaces the memory of a key, and forgets the earlier one. The id of the result is its version. Concurrent calls share requests. */
  async put(key: string, content: string, details: PutDetails & AtLevel & WithinTime = {}): Promise<StoredMemory> {
    checkOptions('put', unmarked(details), putNames);
    const { space = this.#space, ifVersion, ack: _ack, timeoutMs: _timeoutMs, signal: _signal, ...given } = details;
    // `read?.id` of an absent key must not make the put unconditional.
    if ('ifVersion' in details && ifVersion !== null && typeof ifVersion !== 'string')
      throw optionError('ifVersion', 'must be an id, or null for an absent key', 'Write read?.id ?? null.');
    const fields = draftFields(Object.assign(given, { space, content, key: checkedKey(key) }));
    return this.#stores.store(space, fields, 'key', details);
  }

  /** Returns the memory of a key. */
  async getByKey(key: string, options: InSpace & WithinTime = {}): Promise<FoundMemory | undefined> {
    checkOptions('getByKey', options, readNames);
    return foundIn(await this.#one(keyedPath, options, false, checkedKey(key)));
  }

  /** Forgets the memory of a key, if it has one. The key can be put again. */
  async forgetByKey(key: string, options: InSpace & AtLevel & WithinTime = {}): Promise<void> {
    checkOptions('forgetByKey', options, writeNames);
    await this.#one(keyedPath, options, true, checkedKey(key));
  }

  /** Returns the memories that match a cue, best first, and says what could not be searched. */
  async recall(cue: string | Cue, options: RecallFrom = {}): Promise<RecallAnswer> {
    checkOptions('recall', options, recallNames, 'Filters belong in the cue: recall({ text, tags, metadata }).');
    const { space = this.#space, limit, minConfidence, explain, timeoutMs = this.#timeoutMs, signal } = options;
    if (typeof cue !== 'string') checkFilter(cue, cueNames);
    const request = {
      cue: cueFields(typeof cue === 'string' ? { text: cue } : cue),
      limit,
      min_confidence: minConfidence,
      explain,
    };
    const only = typeof space === 'string' && space !== '*' ? space : undefined;
    let spaces = only === undefined ? space : [only];
    const beganAt = performance.now();
    for (let leftMs = timeoutMs; ; leftMs = timeLeft(timeoutMs, beganAt)) {
      const answer = await this.#unlessAbsent({
        method: 'POST',
        path: '/api/v1/recall',
        body: { ...request, timeout_ms: Math.ceil(Math.min(leftMs * shareOfServer, recallMsMax)), spaces },
        space: only,
        timeoutMs: leftMs,
        signal,
      });
      if (!(answer instanceof EngramError)) return answerOf(answer.body as WireAnswer);
      // A space exists from its first memory on. Until then it is empty.
      const { space: unknown } = answer.details;
      const known = typeof spaces === 'string' ? [] : spaces.filter((name) => name !== unknown);
      if (known.length === 0) return { memories: [], confidence: 0, partial: false, missing: [] };
      if (known.length === spaces.length) throw answer;
      spaces = known;
    }
  }

  /** Deletes a memory permanently; its id cannot be used again. Resolves to false if there is none. */
  async forget(
    id: string,
    options: InSpace & AtLevel & WithinTime & { /** Deletes nothing. @default false */ readonly dryRun?: boolean } = {},
  ): Promise<boolean> {
    checkOptions('forget', options, forgetNames);
    return !((await this.#one(pathOf(id), options, !options.dryRun)) instanceof EngramError);
  }

  /**
   * Counts the memories of a space that match a filter, and with `confirm` forgets them, in steps. After a failure, call it again.
   * Rejects with `space_not_found` for an unknown space.
   */
  forgetMatching(filter: ForgetFilter, options: ForgetMatchingOptions = {}): Promise<Forgotten> {
    return forgetMatching(this.#requests, filter, options, this.#space);
  }

  /**
   * Deletes a space permanently, and resolves to the number of its memories. Its name and ids can be used again. Rejects with
   * `space_not_found` if it never existed.
   */
  deleteSpace(space: string, options: DeleteSpaceOptions = {}): Promise<{ readonly memories: number }> {
    return deleteSpace(this.#requests, space, options, this.#timeoutMs);
  }

  /** Returns one memory by its id. */
  async get(id: string, options: InSpace & WithinTime = {}): Promise<FoundMemory | undefined> {
    checkOptions('get', options, readNames);
    return foundIn(await this.#one(pathOf(id), options));
  }

  /** Returns the versions of a memory, by `engram.supersedes` in their metadata. */
  async history(id: string, options: InSpace & WithinTime = {}): Promise<History> {
    checkOptions('history', options, readNames);
    const found = await this.#one(`${pathOf(id)}/history`, options);
    if (found instanceof EngramError) return { memories: [], missing: [] };
    const { memories, missing } = found.body as { readonly memories: readonly WireMemory[] } & Pick<History, 'missing'>;
    return { memories: memories.map(memoryOf), missing, ...markOf(found) };
  }

  /** Lists the memories of a space, one page at a time. With a filter, a page may be empty and still have a `next`. */
  async list(options: ListFrom = {}): Promise<Page> {
    checkOptions('list', options, listNames);
    return this.#page(options);
  }

  /** Yields all memories of a space. Those of a replica that may be stale have `partial`. */
  async *all(options: Omit<ListFrom, 'limit'> = {}): AsyncGenerator<FoundMemory, void, undefined> {
    checkOptions('all', options, allNames);
    for (let { after } = options; ;) {
      const { memories, next, partial } = await this.#page({ ...options, limit: 1_000, after } as ListFrom, true);
      for (const memory of memories) yield partial ? { ...memory, partial } : memory;
      if (next === undefined) return;
      // Pages by id ascend, so they come to an end. A cursor by time has no such order as text.
      if (after !== undefined && (options.order ? next === after : next <= after))
        throw notOfNode(`the server returned the page after ${after} again`);
      after = next;
    }
  }

  /** Lists the spaces of the cluster by name: all of them, or a page. */
  async spaces(options: SpacesFrom & WithinTime = {}): Promise<SpaceList> {
    checkOptions('spaces', options, ['limit', 'after', 'timeoutMs', 'signal']);
    const { limit, after, ...within } = options;
    const { body } = await this.#requests.send({
      path: `/api/v1/spaces${query({ limit, after })}`,
      ...within,
    });
    const { spaces, partial, next } = body as SpaceList;
    return {
      spaces: spaces.map(
        ({ space, memories, bytes, dimension }): Space => ({
          space,
          memories,
          bytes,
          ...(dimension !== undefined && { dimension }),
        }),
      ),
      partial,
      ...(next !== undefined && { next }),
    };
  }

  /**
   * Yields what happens in the cluster, without end. Connects again after a failure, and misses nothing then unless the
   * node is another one. The first event is `members`, with all nodes.
   */
  async *events(options: Pick<WithinTime, 'signal'> = {}): AsyncGenerator<ClusterEvent, void, undefined> {
    checkOptions('events', options, ['signal']);
    yield* readEvents(this.#requests, options.signal);
  }

  #complete(given: Draft, spaceOfCall = this.#space): Draft & { readonly space: string } {
    const { space = spaceOfCall, id = nextId(), ...draft } = given;
    return Object.assign(draft, { space, id });
  }

  async #page(options: ListFrom, marksItems = false): Promise<Page> {
    checkList(options);
    const { space = this.#space, tag, limit, order, after, timeoutMs, signal, ...filter } = options;
    const path = `/api/v1/memory${query({ space, tag, ...filterFields(filter), limit, order, cursor: after })}`;
    const answer = await this.#unlessAbsent({ path, space, avoidsPartial: marksItems, marksItems, timeoutMs, signal });
    if (answer instanceof EngramError) return { memories: [], partial: false };
    const next = /[?&]cursor=([^&>]+)[^,]*rel="next"/.exec(answer.header('link') ?? '')?.[1];
    const listed = answer.body as readonly (WireMemory & { readonly superseded?: boolean })[];
    const superseded = listed.filter((memory) => memory.superseded).map(({ id }) => id);
    return {
      memories: listed.map(memoryOf),
      ...(superseded.length > 0 && { superseded }),
      ...(next !== undefined && { next: decodeURIComponent(next) }),
      partial: isPartial(answer),
    };
  }

  /** Reads or deletes one memory, which its path or its key names. */
  #one(
    path: string,
    options: InSpace & AtLevel & WithinTime,
    isWrite = false,
    key?: string,
  ): Promise<Answer | EngramError> {
    const { space = this.#space, ack, timeoutMs, signal } = options;
    return this.#unlessAbsent({
      method: isWrite ? 'DELETE' : 'GET',
      path: path + query({ key, space, ack: isWrite ? ack : undefined }),
      space,
      isWrite,
      avoidsPartial: !isWrite,
      // A key can be put again, so a repeated forget must be recognised.
      idempotencyKey: isWrite && key !== undefined ? nextId() : undefined,
      timeoutMs,
      signal,
    });
  }

  /** Returns the response, or the error that says that there is no such memory or space. */
  async #unlessAbsent(call: Call): Promise<Answer | EngramError> {
    try {
      return await this.#requests.send(call);
    } catch (error) {
      if (isAbsent(error)) return error;
      throw error;
    }
  }
}

const pathOf = (id: string): string => `/api/v1/memory/${inPath('id', id)}`;

function foundIn(answer: Answer | EngramError): FoundMemory | undefined {
  return answer instanceof EngramError ? undefined : { ...memoryOf(answer.body as WireMemory), ...markOf(answer) };
}

const markOf = (answer: Answer): Pick<FoundMemory, 'partial'> => (isPartial(answer) ? { partial: true } : {});

/** The details of a memory that was read may have the mark `partial`, which is no option. */
function unmarked<Details extends object>(details: Details): Details {
  if (!('partial' in Object(details))) return details;
  const { partial: _, ...options } = details as Details & Pick<FoundMemory, 'partial'>;
  return options as Details;
}

/** A URL would turn half of a surrogate pair into another character, and so name another key. */
function checkedKey(key: string): string {
  if (typeof key === 'string' && !/\p{Cs}/u.test(key)) return key;
  throw fieldError('key', 'key must be a text of valid Unicode', 'Pass a string.');
}

function checkList(options: ListFrom): void {
  checkFilter(options, listNames);
  const { space = '', after = '' } = options;
  if (typeof space !== 'string') throw fieldError('space', 'space must be one name', 'List one space at a time.');
  if (typeof after !== 'string')
    throw fieldError('after', 'after must be `next` of the page before', 'To filter by time, use afterMs.');
}

function nodeUrl(url: string): string {
  if (typeof url === 'string' && URL.canParse(url) && /^https?:$/.test(new URL(url).protocol))
    return url.replace(/\/+$/, '');
  throw optionError('url', `must be the URL of a node, such as http://127.0.0.1:7432, not ${String(url)}`);
}
