/**
 * A store for express-session and @fastify/session.
 *
 * ```ts
 * app.use(session({ secret, resave: false, saveUninitialized: false, store: sessionStore(node) }));
 * ```
 *
 * @packageDocumentation
 */
import type { ServerResponse } from 'node:http';
import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { printOrDrop } from '@engram/kernel/internal/node';
import { Store as BaseStore, type SessionData } from 'express-session';
import { Chain } from '../node/calls/chain.js';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { Store } from '../node/store/store.js';
import type { AdapterCluster } from '../open/cluster.js';
import {
  callOptionsOf,
  checkName,
  checkNode,
  deleteAll,
  hostOf,
  readOptionsOf,
  storeOf,
  type AdapterOptions,
} from './adapter-store.js';
import { holdResponse } from './session/hold-response.js';
import { SessionRows, type Row } from './session/session-rows.js';

export type { AdapterOptions };

/** Where sessions are kept, and for how long. */
export interface SessionStoreOptions extends AdapterOptions {
  /** Stores of one name share their sessions, on all nodes. @default 'sessions' */
  readonly name?: string;
  /** How long a session outlives its last request, if its cookie has no `maxAge`. @default one day */
  readonly ttlMs?: number;
}

/** A store of express-session, with all of its optional methods. Without a callback, each returns a promise. */
export type SessionStore = {
  /** Returns a session, or null. */
  get(id: string): Promise<SessionData | null>;
  /** Ends a session. */
  destroy(id: string): Promise<void>;
  /** Returns the sessions by their ids. */
  all(): Promise<Record<string, SessionData>>;
  /** Counts the sessions. */
  length(): Promise<number>;
  /** Returns the ids of all sessions. */
  ids(): Promise<string[]>;
  /** Reports the ids of all sessions. */
  ids(callback: (error: unknown, ids?: string[]) => void): void;
  /** For @fastify/session. It fails with the code `ENOENT` unless the stored session has this generation. */
  compareAndSet(id: string, generation: string, session: object, callback?: (error?: unknown) => void): void;
} & BaseStore &
  Required<Pick<BaseStore, 'touch' | 'all' | 'length' | 'clear'>>;

/** Makes a store in which a request that is still running cannot bring a destroyed session back. */
export function sessionStore(
  node: AdapterCluster | ClusterNodeHandle,
  options: SessionStoreOptions = {},
): SessionStore {
  checkNode('sessionStore', node);
  checkOptions('sessionStore', options, { name: true, ttlMs: true, timeoutMs: true });
  const { name = 'sessions', ttlMs = 86_400_000 } = options;
  checkName(name);
  if (!(typeof ttlMs === 'number' && ttlMs > 0))
    throw new OptionsError('ttlMs', `must be a positive number, not ${describeValue(ttlMs)}`);
  const [store, call] = [storeOf<Row>(node, `express-session:${name}`), callOptionsOf(options)];
  return new ClusterSessionStore(
    store,
    new SessionRows(store, ttlMs, call, readOptionsOf(node, call), hostOf(node)),
    call,
  );
}

type InRequest = { req?: { res?: ServerResponse } } | undefined;
type Callback<Result = void> = (error: unknown, result?: Result) => void;

class ClusterSessionStore extends BaseStore {
  readonly #store: Store<Row>;
  readonly #options: AdapterOptions;
  readonly #rows: SessionRows;
  /** The open responses that have loaded a session. `destroy` is told only the id. */
  readonly #responses = new Chain<{ readonly id: string; readonly response: ServerResponse }>();

  constructor(store: Store<Row>, rows: SessionRows, options: AdapterOptions) {
    super();
    this.#store = store;
    this.#options = options;
    this.#rows = rows;
  }

  get(id: string, callback?: Callback<SessionData | null>): Promise<SessionData | null> {
    return report(this.#rows.load(id), callback);
  }

  override createSession(...[request, loaded]: Parameters<BaseStore['createSession']>) {
    const isReload = request.session !== undefined;
    const session = super.createSession(request, loaded);
    this.#rows.copied(loaded, session);
    // A pipelined response has no socket yet, and may never close.
    if (!isReload && request.res?.socket?.destroyed === false) this.#follow(session.id, request.res);
    return session;
  }

  /** A visitor without a session gets one for the request, which need not be deleted: nobody has stored it or seen its id. */
  override regenerate(...[request, callback]: Parameters<BaseStore['regenerate']>): void {
    const { session, sessionID, res } = request;
    if (!(session?.id === sessionID && res?.headersSent === false && this.#rows.isNew(session)))
      return super.regenerate(request, callback);
    void Promise.resolve().then(() => {
      (this as unknown as typeof request.sessionStore).generate(request);
      callback(null);
    });
  }

  set(id: string, session: SessionData, callback?: Callback): Promise<void> {
    const saving = this.#rows.save(id, session);
    holdResponse((session as InRequest)?.req?.res, saving);
    return report(saving, callback);
  }

  compareAndSet(id: string, generation: string, session: object, callback?: Callback): Promise<void> {
    return report(this.#rows.replace(id, generation, session as SessionData), callback);
  }

  override touch(id: string, session: SessionData, callback?: Callback): Promise<void> {
    // If it need not wait, express-session sends the response in one piece.
    if (callback && (session as InRequest)?.req?.res && this.#rows.touchAtOnce(id, session, () => callback(null)))
      return undefined as never;
    return report(this.#rows.touch(id, session), callback);
  }

  destroy(id: string, callback?: Callback): Promise<void> {
    const deleting = this.#store.delete(id, this.#options).then(() => undefined);
    for (const open of this.#responses.items()) if (open.id === id) holdResponse(open.response, deleting);
    return report(deleting, callback);
  }

  override all(callback?: Callback<Record<string, SessionData>>): Promise<Record<string, SessionData>> {
    const sessions: Record<string, SessionData> = Object.create(null);
    const scanning = this.#forEach((id, row) => (sessions[id] = this.#rows.sessionOf(id, row))).then(() => sessions);
    return report(scanning, callback);
  }

  ids(callback?: Callback<string[]>): Promise<string[]> {
    const ids: string[] = [];
    const scanning = this.#forEach((id) => ids.push(id)).then(() => ids);
    return report(scanning, callback);
  }

  override length(callback?: Callback<number>): Promise<number> {
    let count = 0;
    const scanning = this.#forEach(() => count++).then(() => count);
    return report(scanning, callback);
  }

  override clear(callback?: Callback): Promise<void> {
    return report(deleteAll(this.#store, this.#options), callback);
  }

  #follow(id: string, response: ServerResponse): void {
    const link = this.#responses.add({ id, response });
    response.on('close', () => this.#responses.remove(link));
  }

  async #forEach(visit: (id: string, row: Row) => unknown): Promise<void> {
    for await (const [id, row] of this.#store.scan('', this.#options)) visit(id, row);
  }
}

/** An error goes to the callback, or else to the console and the promise, which nobody need await. */
function report<Result>(work: Promise<Result>, callback: Callback<Result> | undefined): Promise<Result> {
  work.then((result) => callback?.(null, result), callback ?? warn);
  // `promisify` warns of a function that also returns a promise. `SessionStore` has the true types.
  return callback ? (undefined as never) : work;
}

function warn(error: unknown): void {
  printOrDrop(() => console.error('A call of the session store without a callback has failed:', error));
}
