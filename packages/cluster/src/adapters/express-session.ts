/**
 * A store for express-session.
 *
 * ```ts
 * app.use(session({ secret, resave: false, saveUninitialized: false, store: sessionStore(node) }));
 * ```
 *
 * @packageDocumentation
 */
import type { ServerResponse } from 'node:http';
import { checkOptions, describeValue, OptionsError } from '@engram/kernel';
import { Store as BaseStore, type SessionData } from 'express-session';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { Store } from '../node/store/store.js';
import { callOptionsOf, checkName, checkNode, deleteAll, type AdapterOptions } from './adapter-store.js';

export type { AdapterOptions };

/** Where sessions are kept, and for how long. */
export interface SessionStoreOptions extends AdapterOptions {
  /** Stores of one name share their sessions, on all nodes. @default 'sessions' */
  readonly name?: string;
  /** How long a session outlives its last request, if its cookie has no `maxAge`. @default one day */
  readonly ttlMs?: number;
}

/** A store of express-session, with all of its optional methods. */
export type SessionStore = BaseStore & Required<Pick<BaseStore, 'touch' | 'all' | 'length' | 'clear'>>;

/** Makes a store in which a request that is still running cannot bring a destroyed session back. */
export function sessionStore(node: ClusterNodeHandle, options: SessionStoreOptions = {}): SessionStore {
  checkNode('sessionStore', node);
  checkOptions('sessionStore', options, { name: true, ttlMs: true, timeoutMs: true });
  const { name = 'sessions', ttlMs = 86_400_000 } = options;
  checkName(name);
  if (!(typeof ttlMs === 'number' && ttlMs > 0))
    throw new OptionsError('ttlMs', `must be a positive number, not ${describeValue(ttlMs)}`);
  return new ClusterSessionStore(node.store(`express-session:${name}`), ttlMs, callOptionsOf(options));
}

/** Both parts are JSON, as in other stores, so a session may hold instances of classes. */
interface Row {
  readonly cookie: string;
  readonly data: string;
}

type Callback<Result = void> = (error: unknown, result?: Result) => void;

/** An expiry that would move by less than this share of the ttl stays, so that most requests write nothing. */
const renewalShare = 0.01;

class ClusterSessionStore extends BaseStore {
  readonly #store: Store<Row>;
  readonly #ttlMs: number;
  readonly #options: AdapterOptions;
  /** What the store had for a session object, when that was loaded or last saved. A new session has no entry. */
  readonly #stored = new WeakMap<object, { readonly id: string; readonly data: string }>();

  constructor(store: Store<Row>, ttlMs: number, options: AdapterOptions) {
    super();
    this.#store = store;
    this.#ttlMs = ttlMs;
    this.#options = options;
  }

  get(id: string, callback: Callback<SessionData | null>): void {
    const loading = this.#store.get(id, this.#options).then((row) => (row ? this.#sessionOf(id, row) : null));
    report(loading, callback);
  }

  override createSession(...[request, loaded]: Parameters<BaseStore['createSession']>) {
    const [session, stored] = [super.createSession(request, loaded), this.#stored.get(loaded)];
    if (stored) this.#stored.set(session, stored);
    return session;
  }

  set(id: string, session: SessionData, callback?: Callback): void {
    report(holdResponse(session, this.#save(id, session)), callback);
  }

  override touch(id: string, session: SessionData, callback?: Callback): void {
    report(this.#renew(id, session), callback);
  }

  destroy(id: string, callback?: Callback): void {
    const deleting = this.#store.delete(id, this.#options).then(() => undefined);
    report(deleting, callback);
  }

  override all(callback: Callback<Record<string, SessionData>>): void {
    const sessions: Record<string, SessionData> = Object.create(null);
    const scanning = this.#forEach((id, row) => (sessions[id] = this.#sessionOf(id, row))).then(() => sessions);
    report(scanning, callback);
  }

  override length(callback: Callback<number>): void {
    let count = 0;
    const scanning = this.#forEach(() => count++).then(() => count);
    report(scanning, callback);
  }

  override clear(callback?: Callback): void {
    report(deleteAll(this.#store, this.#options), callback);
  }

  async #save(id: string, session: SessionData): Promise<void> {
    const [row, stored, ttlMs] = [rowOf(session), this.#stored.get(session), this.#ttlOf(session)];
    const options = { ...this.#options, ttlMs };
    if (ttlMs <= 0) await this.#store.delete(id, this.#options);
    else if (stored?.id !== id) await this.#store.set(id, row, options);
    // With `resave`, a request that changed nothing would undo what another one has changed meanwhile.
    else if (stored.data === row.data) await this.#renew(id, session);
    else await this.#store.update(id, (present) => present && row, options);
    this.#stored.set(session, { id, data: row.data });
  }

  async #renew(id: string, session: SessionData): Promise<void> {
    const ttlMs = this.#ttlOf(session);
    if (ttlMs <= 0) return void (await this.#store.delete(id, this.#options));
    const leftMs = (await this.#store.getEntry(id, this.#options))?.ttlMs;
    if (leftMs === undefined || Math.abs(ttlMs - leftMs) < ttlMs * renewalShare) return;
    const { cookie } = rowOf(session);
    await this.#store.update(id, (present) => present && { ...present, cookie }, { ...this.#options, ttlMs });
  }

  /** `expires` may come from the clock of another machine, so a duration is preferred. */
  #ttlOf({ cookie }: SessionData): number {
    if (typeof cookie?.originalMaxAge === 'number') return cookie.originalMaxAge;
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs;
  }

  #sessionOf(id: string, { cookie, data }: Row): SessionData {
    const session = { cookie: JSON.parse(cookie), ...JSON.parse(data) };
    this.#stored.set(session, { id, data });
    return session;
  }

  async #forEach(visit: (id: string, row: Row) => unknown): Promise<void> {
    for await (const [id, row] of this.#store.scan('', this.#options)) visit(id, row);
  }
}

function rowOf({ cookie, ...data }: SessionData): Row {
  return { cookie: JSON.stringify(cookie ?? {}), data: JSON.stringify(data) };
}

/**
 * express-session sends the headers of a response while it saves, whether that succeeds or not. A browser would follow the
 * redirect of a login to a process that does not know it yet. So the response waits, and breaks off if the save fails.
 */
async function holdResponse(session: object, saving: Promise<void>): Promise<void> {
  const response = (session as { req?: { res?: ServerResponse } }).req?.res;
  if (typeof response?.cork !== 'function' || response.headersSent) return saving;
  response.cork();
  try {
    await saving;
  } catch (error) {
    if (response.headersSent && !response.writableEnded) response.destroy();
    throw error;
  } finally {
    response.uncork();
  }
}

function report<Result>(work: Promise<Result>, callback: Callback<Result> = warn): void {
  work.then((result) => callback(null, result), callback);
}

function warn(error: unknown): void {
  if (error) console.error('A call of the session store without a callback has failed:', error);
}
