/**
 * A typed client for the HTTP API of a node. Every method rejects with an EngramError: the error of the server,
 * `unavailable` without an answer, or `deadline_exceeded` after the timeout. Reads see all earlier writes of the
 * same client, on any node of the cluster.
 */
import http from 'node:http';
import https from 'node:https';
import { ownersHeader, type OwnersView } from '@engram/agents/owners';
import { incompatibleRelease } from '@engram/cluster/internal/incompatible-release';
import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import { withAnySignal } from '@engram/kernel/internal/node';
import { partialHeader, sessionHeader, SessionTracker } from '@engram/rpc/internal/headers';
import type { Wire } from '../wire.js';
import { send, tlsFaultOf, trusted } from './tls-transport.js';

/** An answer in which these fields may be absent. */
type MayLack<Answer, Field extends keyof Answer> = Omit<Answer, Field> & Partial<Pick<Answer, Field>>;

export type SystemStatus = Wire<'SystemStatus'>;
export type ClusterHealth = Wire<'ClusterHealth'>;

/** Whatever answers with a code and a message counts as an error of a node. */
export type WireError = MayLack<Wire<'ErrorDetail'>, 'hint' | 'retryable' | 'request_id'>;
export type BatchLine = Omit<Wire<'LineResult'>, 'error'> & { readonly error?: WireError };

/** Which replicas may answer a read. */
export type Consistency = 'primary' | 'any' | 'linearizable';

const consistencyHeader = (consistency: Consistency | undefined): Record<string, string> =>
  consistency === undefined ? {} : { 'x-engram-consistency': consistency };

export interface ListPage {
  readonly memories: readonly Wire<'ListedMemory'>[];
  readonly next?: string;
  /** Why the latest memories may be missing. Absent when the page is complete. */
  readonly partial?: string;
}

export interface ApiClientOptions {
  /** URL of the node, with an optional path in front of `/api`. */
  readonly url: string;
  /** The key that proves who calls, `engram_…`. @default none */
  readonly key?: string | undefined;
  /** Authorities in PEM format that the certificate of the node is checked with. @default those of the machine */
  readonly ca?: string | undefined;
  /** The certificate of the node itself in PEM format, which is then trusted whatever names it has. @default none */
  readonly certificate?: string | undefined;
  /** Where else the user may find a node, if none answers here. @default nowhere */
  readonly otherNode?: string;
  /** Whether the node is first asked for its release, and refused if that is before 0.9.0. @default false */
  readonly refusesOlderNodes?: boolean;
  /** Which personal memories it reads. @default 'shown' */
  readonly owners?: OwnersView;
  /** The most connections to the node. @default 4 */
  readonly connections?: number;
  /** Timeout of one request in milliseconds. @default 30000 */
  readonly timeoutMs?: number;
  /** Aborts the requests in flight. They reject with the reason of the signal. */
  readonly signal?: AbortSignal;
}

type RawAnswer = { bytes: Buffer; text: string } & Record<'link' | 'partial' | 'exchanges', string | undefined>;

interface RawRequest {
  readonly body?: string | Buffer;
  readonly headers?: Record<string, string>;
}

/** The largest answer that is read into memory. A page of the longest memories is smaller. */
const answerBytesMax = 512 * 1_048_576;

/** An idle connection is closed after this time, before the node closes it. */
const idleMs = 4_000;

export class ApiClient {
  readonly url: string;
  readonly #options: ApiClientOptions;
  readonly #http: Pick<typeof http, 'request'>;
  readonly #connections: http.Agent;
  readonly #basePath: string;
  readonly #key: string | undefined;
  readonly timeoutMs: number;
  readonly #signal: AbortSignal | undefined;
  readonly #session = new SessionTracker();
  #releaseChecked: Promise<void> | undefined;

  /** @throws EngramError `invalid_argument` when the URL is not an HTTP URL. */
  constructor(options: ApiClientOptions) {
    const { url, key, ca, certificate, timeoutMs = 30_000, signal } = options;
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    if (parsed === undefined || !['http:', 'https:'].includes(parsed.protocol)) {
      throw new EngramError('invalid_argument', `${JSON.stringify(url)} is not the URL of a node`, {
        hint: 'Write it like http://127.0.0.1:7432, in --url or ENGRAM_URL.',
      });
    }
    this.url = parsed.origin;
    this.#options = options;
    this.#basePath = parsed.pathname.replace(/\/+$/, '');
    this.#key = key;
    this.timeoutMs = timeoutMs;
    this.#signal = signal;
    const connections = { keepAlive: true, maxSockets: options.connections ?? 4, timeout: idleMs };
    this.#http = parsed.protocol === 'https:' ? https : http;
    this.#connections =
      parsed.protocol === 'https:'
        ? new https.Agent({ ...connections, ...trusted(ca, certificate) })
        : new http.Agent(connections);
  }

  /** A client with the same key for another node, such as `10.0.0.2:7432`. It has to be closed as well. */
  at(address: string): ApiClient {
    return this.with({ url: `${new URL(this.url).protocol}//${address}` });
  }

  /** A client that differs in these options. It has to be closed as well. */
  with(options: Partial<ApiClientOptions>): ApiClient {
    return new ApiClient({ ...this.#options, ...options });
  }

  /** How this client calls its node, for a load generator that has connections of its own. */
  get target(): ApiClientOptions {
    return { ...this.#options, timeoutMs: this.timeoutMs };
  }

  /** What a node answers at `/api/v1/<path>`, for those who only pass it on. */
  document(path: string): Promise<unknown> {
    return this.#json('GET', `/api/v1/${path}`);
  }

  async metrics(): Promise<string> {
    return (await this.#request('GET', '/metrics')).text;
  }

  status(): Promise<SystemStatus> {
    return this.#json('GET', '/api/v1/system/status');
  }

  /** Undefined for a key that may not see it, such as that of a writer. */
  statusIfAllowed(): Promise<SystemStatus | undefined> {
    return this.status().catch((error: unknown) => {
      if (error instanceof EngramError && error.code === 'forbidden') return undefined;
      throw error;
    });
  }

  /** Rejects unless a node responds. It needs no role. */
  async ping(): Promise<void> {
    await this.#json('GET', '/livez').catch((error: unknown) => {
      // A proxy may pass on only the API.
      if (error instanceof EngramError && error.details['statusCode'] !== undefined) return this.statusIfAllowed();
      throw error;
    });
  }

  members(): Promise<Wire<'ClusterMembers'>> {
    return this.#json('GET', '/api/v1/cluster/members');
  }

  store(
    draft: Wire<'MemoryDraft'>,
    options: {
      readonly idempotencyKey?: string | undefined;
      readonly ifVersion?: string | undefined;
      readonly retryAgeMs?: number | undefined;
    } = {},
  ): Promise<Wire<'StoredMemory'>> {
    const { idempotencyKey, ifVersion, retryAgeMs } = options;
    return this.#json('POST', `/api/v1/memory${query({ if_version: ifVersion })}`, {
      body: draft,
      headers: {
        ...(idempotencyKey !== undefined && { 'idempotency-key': idempotencyKey }),
        ...retryHeader(retryAgeMs),
      },
    });
  }

  /**
   * Stores one draft per line. The answer has one result per line; `line` counts from 1.
   *
   * @param retryAgeMs For a retry: the time since the first attempt that may have succeeded. It then refills no deleted space.
   */
  async storeLines(lines: readonly string[], retryAgeMs?: number): Promise<BatchLine[]> {
    const { text } = await this.#request('POST', '/api/v1/memory/batch', {
      body: `${lines.join('\n')}\n`,
      headers: {
        'content-type': 'application/x-ndjson',
        ...retryHeader(retryAgeMs),
      },
    });
    const results = text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => parseJson(line, this.url) as BatchLine);
    if (results.length !== lines.length) {
      throw new EngramError(
        'unavailable',
        `${this.url} answered ${results.length} of ${lines.length} lines, then stopped`,
        { hint: 'Import again: lines that are stored already are recognised.', details: { indeterminate: true } },
      );
    }
    this.#session.recordWrite(results.at(-1)?.session);
    return results;
  }

  recall(
    request: Wire<'RecallBody'>,
    { explain, patterns }: { readonly explain?: boolean; readonly patterns?: boolean } = {},
  ): Promise<Wire<'RecallAnswer'>> {
    const asked = query({
      explain: explain === true ? 'true' : undefined,
      expand: patterns === true ? 'patterns' : undefined,
    });
    return this.#json('POST', `/api/v1/recall${asked}`, {
      body: request,
    });
  }

  /** One page of a space. `next` is absent on the last page. */
  async list(options: {
    readonly space?: string | undefined;
    readonly tag?: string | undefined;
    readonly after?: string | undefined;
    readonly before?: string | undefined;
    /** Each as `key=value`. */
    readonly metadata?: readonly string[];
    /** Each like `score>=3`. */
    readonly match?: readonly string[] | undefined;
    readonly limit?: number | undefined;
    readonly order?: string | undefined;
    readonly cursor?: string | undefined;
    readonly embedding?: boolean;
    readonly consistency?: Consistency | undefined;
    readonly owners?: OwnersView;
  }): Promise<ListPage> {
    const { space, tag, after, before, metadata, match, limit, order, cursor, embedding } = options;
    const path = `/api/v1/memory${query({ space, tag, after, before, metadata, match, limit: limit?.toString(), order, cursor, include: embedding === true ? 'embedding' : undefined })}`;
    const headers = {
      accept: 'application/json; partial=header',
      ...consistencyHeader(options.consistency),
      ...(options.owners && { [ownersHeader]: options.owners }),
    };
    const { text, link, partial } = await this.#request('GET', path, { headers });
    const next = nextCursor(link);
    return {
      memories: parseJson(text, this.url) as ListPage['memories'],
      ...(next === undefined ? {} : { next }),
      ...(partial === undefined ? {} : { partial }),
    };
  }

  async get(id: string, space?: string): Promise<Wire<'Memory'>> {
    const { text } = await this.#request('GET', `/api/v1/memory/${encodeURIComponent(id)}${query({ space })}`);
    return parseJson(text, this.url) as Wire<'Memory'>;
  }

  async history(id: string, space?: string, consistency?: Consistency): Promise<Wire<'History'>> {
    const path = `/api/v1/memory/${encodeURIComponent(id)}/history${query({ space })}`;
    const { text, partial } = await this.#request('GET', path, { headers: consistencyHeader(consistency) });
    return { ...(parseJson(text, this.url) as Wire<'History'>), ...(partial !== undefined && { partial: true }) };
  }

  /** Returns how many exchanges of chats went with the memory. */
  async forget(id: string, space?: string): Promise<number> {
    const { exchanges } = await this.#request('DELETE', `/api/v1/memory/${encodeURIComponent(id)}${query({ space })}`);
    return Number(exchanges ?? 0);
  }

  getByKey(key: string, space?: string): Promise<Wire<'Memory'>> {
    return this.#json('GET', `/api/v1/keyed-memory${query({ key, space })}`);
  }

  /** Returns how many exchanges of chats went with the memory of the key. */
  async forgetByKey(key: string, space?: string): Promise<number> {
    const { exchanges } = await this.#request('DELETE', `/api/v1/keyed-memory${query({ key, space })}`);
    return Number(exchanges ?? 0);
  }

  /** The ids that a forget would remove. */
  async previewForget(named: { readonly id: string } | { readonly key: string }, space?: string): Promise<string[]> {
    const path =
      'id' in named
        ? `/api/v1/memory/${encodeURIComponent(named.id)}${query({ space, dry_run: 'true' })}`
        : `/api/v1/keyed-memory${query({ key: named.key, space, dry_run: 'true' })}`;
    const preview: Wire<'ForgetPreview'> = await this.#json('DELETE', path);
    return preview.would_forget;
  }

  /** The spaces of the whole cluster. The list is partial when nodes cannot be reached. */
  spaces({ limit, after }: { readonly limit?: number; readonly after?: string } = {}): Promise<Wire<'SpacesAnswer'>> {
    return this.#json('GET', `/api/v1/spaces${query({ limit: limit?.toString(), after })}`);
  }

  /** `partial` says why the latest memories may be missing from them. */
  async patterns(options: {
    readonly space?: string;
    readonly limit?: number;
  }): Promise<Omit<Wire<'PatternsAnswer'>, 'partial'> & { readonly partial?: string }> {
    const path = `/api/v1/consolidations${query({ space: options.space, limit: options.limit?.toString() })}`;
    const { text, partial } = await this.#request('GET', path);
    const { partial: _mark, ...found } = parseJson(text, this.url) as Wire<'PatternsAnswer'>;
    return { ...found, ...(partial !== undefined && { partial }) };
  }

  async space(space: string, consistency?: Consistency): Promise<Wire<'SpaceAnswer'>> {
    const path = `/api/v1/spaces/${encodeURIComponent(space)}`;
    const { text } = await this.#request('GET', path, { headers: consistencyHeader(consistency) });
    return parseJson(text, this.url) as Wire<'SpaceAnswer'>;
  }

  /**
   * The policy for a change of one setting. A stale one, or that of a failed write, would come back with the change.
   *
   * @throws EngramError `unavailable` if the node cannot tell that it is the present one
   */
  async confirmedPolicy(space: string): Promise<Wire<'SpacePolicy'>> {
    const path = `/api/v1/spaces/${encodeURIComponent(space)}`;
    const headers = consistencyHeader('linearizable');
    const { text, partial } = await this.#request('GET', path, { headers }).catch((error: EngramError) => {
      // Not every cluster has linearizable reads.
      if (error.code === 'precondition_failed' || error.code === 'invalid_argument') return this.#request('GET', path);
      throw error;
    });
    if (partial === undefined) return (parseJson(text, this.url) as Wire<'SpaceAnswer'>).policy;
    throw new EngramError('unavailable', `The policy of space ${space} may be out of date on this node: ${partial}.`, {
      hint: 'Nothing was changed. Try again in a moment.',
    });
  }

  setSpacePolicy(space: string, policy: Wire<'SpacePolicy'>): Promise<Wire<'SpaceAnswer'>> {
    return this.#json('PUT', `/api/v1/spaces/${encodeURIComponent(space)}`, { body: policy });
  }

  forgetMatching(space: string, step: Wire<'ForgetMatching'>): Promise<Wire<'ForgottenStep'>> {
    return this.#json('POST', `/api/v1/spaces/${encodeURIComponent(space)}/forget`, { body: step });
  }

  deleteSpace(space: string, { dry_run, generation }: Wire<'DeleteSpaceQuery'>): Promise<Wire<'DeletedSpace'>> {
    const asked = query({ dry_run: dry_run?.toString(), generation: generation?.toString() });
    return this.#json('DELETE', `/api/v1/spaces/${encodeURIComponent(space)}${asked}`);
  }

  initializeCluster(): Promise<Wire<'ClusterInitialized'>> {
    return this.#json('POST', '/api/v1/cluster/initialize');
  }

  clusterHealth(): Promise<ClusterHealth> {
    return this.#json('GET', '/api/v1/cluster/health');
  }

  discoveryHealth(): Promise<Wire<'DiscoveryHealth'>> {
    return this.#json('GET', '/api/v1/cluster/discovery/health');
  }

  keys(): Promise<Wire<'KeyList'>> {
    return this.#json('GET', '/api/v1/keys');
  }

  createKey(request: Wire<'KeyRequest'>): Promise<Wire<'NewKey'>> {
    return this.#json('POST', '/api/v1/keys', { body: request });
  }

  rotateKey(id: string, overlap: string | undefined): Promise<Wire<'NewKey'>> {
    return this.#json('POST', `/api/v1/keys/${encodeURIComponent(id)}/rotate`, { body: { overlap } });
  }

  revokeKey(id: string): Promise<Wire<'KeySummary'>> {
    return this.#json('DELETE', `/api/v1/keys/${encodeURIComponent(id)}`);
  }

  async acceptAudit(): Promise<void> {
    await this.#request('POST', '/api/v1/audit/accept');
  }

  audit(limit: number | undefined): Promise<Wire<'Audit'>> {
    return this.#json('GET', `/api/v1/audit${query({ limit: limit?.toString() })}`);
  }

  /** `path` is what follows `/api/v1/cluster/`. */
  getCluster<T>(path: string): Promise<T> {
    return this.#json('GET', `/api/v1/cluster/${path}`);
  }

  postCluster<T>(path: string, body?: object): Promise<T> {
    return this.#json('POST', `/api/v1/cluster/${path}`, body === undefined ? {} : { body });
  }

  deleteCluster(path: string): Promise<unknown> {
    return this.#request('DELETE', `/api/v1/cluster/${path}`);
  }

  /** A piece of a file of a backup. Empty at the end of the file. */
  async readBackup(id: string, file: string, from: number): Promise<Buffer> {
    const path = `/api/v1/cluster/backup/snapshot/${id}/files/${file}?from=${from}`;
    return (await this.#request('GET', path)).bytes;
  }

  /** Writes whole frames of a part of a backup. */
  async restoreOperations(id: string, frames: Buffer): Promise<Wire<'Restored'>> {
    const { text } = await this.#request('POST', `/api/v1/cluster/restore/${id}/operations`, {
      body: frames,
      headers: { 'content-type': 'application/octet-stream' },
    });
    return parseJson(text, this.url) as Wire<'Restored'>;
  }

  /** Aborts the requests in flight and closes the connections. */
  close(): void {
    this.#connections.destroy();
  }

  async #json<T>(
    method: string,
    path: string,
    options: { body?: object; headers?: Record<string, string> } = {},
  ): Promise<T> {
    const { body, headers } = options;
    const sent =
      body === undefined
        ? {}
        : { body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } };
    return parseJson((await this.#request(method, path, sent)).text, this.url) as T;
  }

  async #request(method: string, path: string, options: RawRequest = {}): Promise<RawAnswer> {
    if (this.#options.refusesOlderNodes === true) await (this.#releaseChecked ??= this.#checkRelease());
    return this.#send(method, path, options);
  }

  /** The responses of an older node lack fields, and a command would misread them. */
  async #checkRelease(): Promise<void> {
    try {
      const release = incompatibleRelease(await this.#version());
      if (release !== undefined) throw olderNode(this.url, release);
    } catch (error) {
      // The node may be started or upgraded before the next request.
      this.#releaseChecked = undefined;
      throw error;
    }
  }

  /** Empty if no response says it. */
  async #version(path = '/'): Promise<string> {
    try {
      const { text } = await this.#send('GET', path, { headers: { accept: 'application/json' } });
      return versionIn(text);
    } catch (error) {
      if (!(error instanceof EngramError) || error.code === 'deadline_exceeded') throw error;
      // A proxy may pass on only the API, and a node of 0.1.0 has no root.
      if (path === '/') return this.#version('/api/v1/system/status');
      if (error.details['statusCode'] === undefined) throw error;
      return '';
    }
  }

  async #send(method: string, path: string, options: RawRequest): Promise<RawAnswer> {
    const timeout = AbortSignal.timeout(this.timeoutMs);
    const { token } = this.#session;
    const sent = {
      [ownersHeader]: this.#options.owners ?? 'shown',
      ...options.headers,
      ...(token !== undefined && { [sessionHeader]: token }),
      ...(this.#key !== undefined && { authorization: `Bearer ${this.#key}` }),
    };
    try {
      const request = { agent: this.#connections, method, path: this.#basePath + path, headers: sent };
      const [answer, bytes] = await withAnySignal([timeout, this.#signal], async (signal) => {
        const begun = await send(this.#http.request(this.url, { ...request, signal }), options.body);
        const session = begun.headers[sessionHeader];
        this.#session.recordWrite(typeof session === 'string' ? session : undefined);
        return [begun, await readBytes(begun)] as const;
      });
      const { statusCode = 0, headers } = answer;
      const header = (name: string): string | undefined =>
        typeof headers[name] === 'string' ? headers[name] : undefined;
      const text = header('content-type') === 'application/octet-stream' ? '' : bytes.toString('utf8');
      if (statusCode >= 400) throw errorOf(statusCode, text, header('retry-after'), this.url);
      return {
        bytes,
        text,
        link: header('link'),
        partial: header(partialHeader),
        exchanges: header('x-engram-exchanges'),
      };
    } catch (error) {
      this.#signal?.throwIfAborted();
      throw error instanceof EngramError ? error : this.#transportError(error, timeout.aborted);
    }
  }

  #transportError(error: unknown, timedOut: boolean): EngramError {
    if (timedOut || /TIMEOUT/.test((error as NodeJS.ErrnoException).code ?? '')) {
      return new EngramError('deadline_exceeded', `${this.url} did not respond within ${this.timeoutMs} ms`, {
        hint: 'The node hangs or is overloaded: check its log and its host, or raise --timeout. A write may still have happened: repeat it with the same id or idempotency key.',
        cause: error,
      });
    }
    const fault = tlsFaultOf(error);
    if (fault !== undefined)
      return new EngramError('unavailable', `${this.url} cannot be trusted: ${fault.reason}`, {
        hint: fault.hint,
        cause: error,
      });
    return new EngramError('unavailable', `no node responds at ${this.url}: ${describeTransportError(error)}`, {
      hint: `${this.#options.otherNode ?? 'Start one with `engram start`'}, or name another with --url or ENGRAM_URL.`,
      cause: error,
    });
  }
}

function versionIn(text: string): string {
  try {
    const { version } = JSON.parse(text) as { readonly version?: unknown };
    return typeof version === 'string' ? version : '';
  } catch {
    return '';
  }
}

function olderNode(url: string, release: string): EngramError {
  const message = `the node at ${url} runs ${release}, and this command refuses nodes before 0.9.0`;
  return new EngramError('precondition_failed', message, {
    hint: 'Use the command of its own release, or upgrade the node: `engram upgrade check` says how. A node of agents is upgraded when they are restarted.',
  });
}

function retryHeader(ageMs: number | undefined): Record<string, string> {
  return ageMs === undefined ? {} : { 'x-engram-retry-age': String(Math.ceil(ageMs)) };
}

function describeTransportError(error: unknown): string {
  const { code = '', syscall, message, reason } = error as NodeJS.ErrnoException & { readonly reason?: string };
  if (code === 'ECONNREFUSED') return 'nothing listens there';
  if (code === 'ENOTFOUND') return 'the host name is unknown';
  // Without a system call, the connection was closed in an orderly way, but too early.
  if (code === 'ECONNRESET' && syscall === undefined) return 'other side closed';
  if (code.startsWith('HPE_')) return `Response does not match the HTTP/1.1 protocol (${reason})`;
  return message;
}

async function readBytes(body: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > answerBytesMax)
      throw new EngramError('payload_too_large', `the response is larger than ${answerBytesMax} bytes`, {
        hint: 'Ask for fewer memories at once.',
      });
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Converts the error JSON of a node back to an EngramError. Any other answer did not come from a node. */
function errorOf(statusCode: number, text: string, retryAfter: string | undefined, url: string): EngramError {
  const wire = wireErrorIn(text);
  if (wire === undefined) {
    const code: ErrorCode =
      statusCode === 429 ? 'overloaded' : statusCode >= 502 && statusCode <= 504 ? 'unavailable' : 'internal';
    return new EngramError(code, `${url} returned ${statusCode}, which is not a response of an Engram node`, {
      hint: 'Check that the URL is that of a node and that no proxy responds in its place.',
      details: { statusCode },
    });
  }
  const code: ErrorCode = isErrorCode(wire.code) ? wire.code : 'internal';
  const retryAfterMs =
    wire.retry_after_ms ??
    (retryAfter !== undefined && /^\d{1,6}$/.test(retryAfter) ? Number(retryAfter) * 1_000 : undefined);
  return new EngramError(code, wire.message, {
    hint: wire.hint ?? errorCodes[code].hint,
    details: {
      statusCode,
      ...(code === wire.code ? {} : { serverCode: wire.code }),
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
      ...(wire.request_id === undefined ? {} : { requestId: wire.request_id }),
      ...(wire.node === undefined ? {} : { node: wire.node }),
      ...(wire.space === undefined ? {} : { space: wire.space }),
      ...(wire.indeterminate === true ? { indeterminate: true } : {}),
      ...(wire.forgotten === true ? { forgotten: true } : {}),
    },
  });
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorCodes, code);
}

function wireErrorIn(text: string): WireError | undefined {
  try {
    const error = (JSON.parse(text) as { error?: Partial<WireError> } | null)?.error;
    return typeof error?.code === 'string' && typeof error.message === 'string' ? (error as WireError) : undefined;
  } catch {
    return undefined;
  }
}

function parseJson(text: string, url: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new EngramError('internal', `${url} returned something that is not JSON`, {
      hint: 'Check that the URL is that of an Engram node.',
      cause: error,
    });
  }
}

/** The cursor in `Link: </api/v1/memory?cursor=…>; rel="next"`. */
function nextCursor(link: string | undefined): string | undefined {
  const target = link === undefined ? undefined : /<([^>]*)>\s*;[^,]*\brel="?next"?/.exec(link)?.[1];
  return target === undefined ? undefined : (new URL(target, 'http://node').searchParams.get('cursor') ?? undefined);
}

function query(fields: Readonly<Record<string, string | readonly string[] | undefined>>): string {
  const given = Object.entries(fields).flatMap(([name, values = []]) =>
    [values].flat().map((value): [string, string] => [name, value]),
  );
  return given.length === 0 ? '' : `?${new URLSearchParams(given).toString()}`;
}
