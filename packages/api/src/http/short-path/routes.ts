/**
 * Calls the handlers of the busiest routes without the framework. The checks are those of the ordinary path, but refuse nothing:
 * a request that fails one goes to that path, which defines the errors. Only overload is refused here.
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { notAdmitted, type OperationName, type RequestQueues } from '@engram/engine/internal/node';
import type { Log } from '@engram/kernel';
import { requestIdHeader } from '@engram/rpc/internal/headers';
import type { FastifyReply, RouteOptions } from 'fastify';
import { jsonOf } from '@engram/common/well-formed-json';
import { largeAnswerBytes, type Admission } from '../admission.js';
import { hasBody, kindOf } from '../bodies.js';
import { checkedRoute, passesAll, type RequestCheck } from '../checks.js';
import type { HttpServer } from '../context.js';
import { readShortJson, scanBytes } from '@engram/contract/requests/json-body';
import type { RequestValidators, Validate } from '@engram/contract/requests/validation';
import { begunOf, type Begun, type ShortResponse, type ShortRoute } from './begun.js';
import { takePlainRequests } from './connection.js';
import { faultOfShortPath } from './probe.js';
import { likelySpace, refusalOf } from './refusal.js';

export interface ShortPathParts {
  readonly checks: readonly RequestCheck[];
  readonly admission: Admission;
  readonly queues: RequestQueues;
  readonly validators: RequestValidators;
  readonly bodyBytesMax: number;
  readonly log: Pick<Log, 'warn'>;
  readonly idOf: (request: IncomingMessage) => string;
  /** Called for each request whose handler runs. */
  readonly onRequest: () => void;
  /** Counts and logs a failure that the ordinary path does not see. */
  readonly onFailed: (error: unknown, request: FailedRequest) => void;
}

export interface FailedRequest {
  readonly id: string;
  readonly method: string;
  readonly url: string;
  readonly operation: OperationName | undefined;
}

interface FoundRoute {
  readonly params: object;
  readonly searchParams: object;
}

interface KnownRoute {
  readonly bytesMax: number;
  readonly begin: ShortRoute;
}

/** Stands for the parameter at the end of a route's path. No URL has it. */
const anySegment = ' ';
const jsonType = /^application\/json(?:; ?charset=utf-8)?$/i;
const printable = /^[ -~]*$/;
const barePath: FoundRoute = { params: Object.freeze({}), searchParams: Object.freeze({}) };
const holdsNothing = (): void => undefined;

/** Serves the routes that have `config.shortPath`. Must be called before they are added. */
export function addShortPath(server: HttpServer, parts: ShortPathParts): void {
  const reads = new Map<string, KnownRoute>();
  const posts = new Map<string, KnownRoute>();
  server.addHook('onRoute', (route) => {
    // The framework adds a HEAD route with the same settings to each GET route.
    if (route.config?.shortPath === undefined || route.method === 'HEAD') return;
    const bytesMax = Math.min(route.bodyLimit ?? parts.bodyBytesMax, scanBytes);
    const routes = route.method === 'GET' ? reads : posts;
    routes.set(route.url.replace(/:\w+$/, anySegment), { bytesMax, begin: shortRoute(server, route, parts) });
    const { handler } = route;
    route.handler = function (request, reply) {
      return begunOf(request.raw)?.finishWith(reply) ?? handler.call(this, request, reply);
    };
  });
  const routeOf = (request: IncomingMessage): ShortRoute | undefined => {
    const { method, url = '', httpVersionMajor, httpVersionMinor } = request;
    if ((method !== 'GET' && method !== 'POST') || httpVersionMajor !== 1 || httpVersionMinor !== 1) return undefined;
    const route = routeAt(method === 'GET' ? reads : posts, url);
    if (route === undefined) return undefined;
    const { headers } = request;
    const isPlain =
      (method === 'GET' ? !hasBody(headers) : hasPlainBody(headers, route.bytesMax)) &&
      headers.expect === undefined &&
      headers.upgrade === undefined;
    return isPlain ? route.begin : undefined;
  };
  server.addHook('onReady', async () => {
    const reason = await faultOfShortPath();
    if (reason === undefined) return takePlainRequests(server.server, routeOf);
    parts.log.warn(
      { reason, node_js: process.version },
      'node:http of this Node.js does not allow the short path; stores, reads and recalls take more CPU time',
    );
  });
}

/** The router still parses the URL. If it finds another route there, the parameter is missing, and its check fails. */
function routeAt(routes: ReadonlyMap<string, KnownRoute>, url: string): KnownRoute | undefined {
  const queryAt = url.indexOf('?');
  const path = queryAt < 0 ? url : url.slice(0, queryAt);
  return routes.get(path) ?? routes.get(path.slice(0, path.lastIndexOf('/') + 1) + anySegment);
}

function hasPlainBody(headers: IncomingHttpHeaders, bytesMax: number): boolean {
  const bytes = Number(headers['content-length']);
  const isJson = jsonType.test(headers['content-type'] ?? '');
  return bytes > 0 && bytes <= bytesMax && isJson && headers['transfer-encoding'] === undefined;
}

function shortRoute(server: HttpServer, route: RouteOptions, parts: ShortPathParts): ShortRoute {
  const { checks, admission, validators } = parts;
  const { operation, shortPath } = route.config!;
  const schema = route.schema as Record<'headers' | 'querystring' | 'body', object> & {
    params?: object;
  };
  const method = route.method as 'GET' | 'POST';
  const checked = checkedRoute(route);
  const areHeaders = validators.validate(schema.headers, 'headers');
  const areParams: Validate = schema.params === undefined ? () => true : validators.validate(schema.params, 'params');
  const isQuery = validators.validate(schema.querystring, 'querystring');
  const isBody: Validate = shortPath === 'json' ? validators.validate(schema.body, 'body') : () => true;
  const handler = route.handler as unknown as (request: object, reply: ShortCall) => Promise<unknown>;
  const kind = kindOf(operation);

  return (raw, bytes) => {
    const { headers, url = '' } = raw;
    let found: FoundRoute, body: unknown;
    let leave = holdsNothing;
    try {
      if (!passesAll(checks, raw, checked)) return undefined;
      // This saves parsing a body. A read has none, and is refused by its queue.
      if (
        bytes !== undefined &&
        parts.queues.refuses(kind === 'store' ? 'write' : 'recall', () => likelySpace(raw, bytes))
      ) {
        const id = parts.idOf(raw);
        parts.onFailed(notAdmitted, { id, method, url, operation });
        return refusalOf(id);
      }
      found = method === 'POST' && url === route.url ? barePath : server.findRoute({ method, url });
      body = shortPath === 'json' ? readShortJson(bytes!) : bytes;
      const isValid = areHeaders(headers) && areParams(found.params) && isQuery(found.searchParams) && isBody(body);
      if (!isValid) return undefined;
      if (bytes !== undefined) leave = admission.enter(bytes.length, kind);
    } catch {
      return undefined;
    }
    parts.onRequest();
    const id = parts.idOf(raw);
    const call = new ShortCall(id, leave, (error) => parts.onFailed(error, { id, method, url, operation }));
    const request = { id, headers, params: found.params, query: found.searchParams, body, raw };
    try {
      call.result = handler(request, call);
    } catch (error) {
      call.result = Promise.reject(error);
    }
    return call;
  };
}

/** Also the reply that the handler gets. */
class ShortCall implements Begun {
  readonly id: string;
  readonly leave: () => void;
  result!: Promise<unknown>;
  readonly #onFailed: (error: unknown) => void;
  readonly #headers: [name: string, value: string][] = [];
  #status = 200;
  #serializer: ((value: unknown) => string) | undefined;

  constructor(id: string, leave: () => void, onFailed: (error: unknown) => void) {
    this.id = id;
    this.leave = leave;
    this.#onFailed = onFailed;
  }

  code(status: number): this {
    this.#status = status;
    return this;
  }

  header(name: string, value: string): this {
    this.#headers.push([name, value]);
    return this;
  }

  serializer(serializer: (value: unknown) => string): this {
    this.#serializer = serializer;
    return this;
  }

  responseTo(result: unknown): ShortResponse | undefined {
    if (this.#serializer !== undefined) return undefined;
    const json = jsonOf(result);
    if (json.length >= largeAnswerBytes) {
      this.header('content-type', 'application/json; charset=utf-8').serializer(() => json);
      return undefined;
    }
    let headerLines = `${requestIdHeader}: ${this.id}\r\n`;
    for (const [name, value] of this.#headers) {
      if (!printable.test(value)) return undefined;
      headerLines += `${name}: ${value}\r\n`;
    }
    return { status: this.#status, headerLines, json };
  }

  refusalFor(error: unknown): ShortResponse | undefined {
    if (error !== notAdmitted) return undefined;
    this.#onFailed(error);
    return refusalOf(this.id);
  }

  async finishWith(reply: FastifyReply): Promise<unknown> {
    const result = await this.result;
    void reply.code(this.#status).headers(Object.fromEntries(this.#headers));
    if (this.#serializer !== undefined) void reply.serializer(this.#serializer);
    return result;
  }

  abandon(): void {
    this.result.catch(this.#onFailed);
  }
}
