/**
 * Lets a browser of this user open the page of the node that agents share. A browser cannot call that node: it changes its port, has a
 * certificate of its own, and wants a key from a file.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { ownersHeader } from '@engram/agents/owners';
import { EngramError, type Fetch } from '@engram/client';
import { hashOfSecret } from '@engram/api/access/secret-key';

export interface LocalPage {
  /** With the token, without which only the empty page is served. */
  readonly url: string;
  close(): void;
}

/** The files of the page. They are the same for everybody. */
const files = /^GET \/(page\.css|page\.js)?$/;
/** What the page asks, as `page-calls.spec.ts` checks. The key of the node could do more, such as making keys that outlast the token. */
const calls = [
  /^(GET|DELETE) \/api\/v1\/(spaces|memory)\/[^/]+$/,
  /^POST \/api\/v1\/spaces\/[^/]+\/forget$/,
  /^GET \/api\/v1\/(spaces|memory|memory\/[^/]+\/history|cluster\/(health|partitions|replication\/status))$/,
  /^GET \/livez$/,
  /^POST \/api\/v1\/(recall|memory|memory\/batch)$/,
];

/** What a node accepts by default. */
const bodyBytesMax = 4 * 1_048_576;
const connectionsMax = 512;
/** Longer than the search for a node, which knows better what went wrong. */
const answerMsMax = 25_000;
const silentMsMax = 30_000;
const ofOneConnection = ['connection', 'keep-alive', 'transfer-encoding', 'strict-transport-security'];
const hint = 'Open the address that `engram page` has printed.';

/** Listens on loopback, and passes the requests of the page on to the node. */
export async function servePage(node: Fetch): Promise<LocalPage> {
  const token = `page_${randomBytes(24).toString('hex')}`;
  const wanted = hashOfSecret(`Bearer ${token}`);
  const busy = new WeakSet<Socket>();
  const server = createServer((request, response) => {
    // Browsers wait for an answer before they ask again. Whoever does not could make answers pile up.
    if (busy.has(request.socket)) return void request.socket.destroy();
    busy.add(request.socket);
    response.once('finish', () => busy.delete(request.socket));
    void answer(request)
      // The first request after a kill finds out that the node is gone, and the second one starts it.
      .catch((error: Error) =>
        request.method === 'GET' && !(error instanceof EngramError) ? answer(request) : Promise.reject(error),
      )
      .catch((error: unknown) => refusal(503, error))
      .then(async (answered) => {
        const headers = [...answered.headers].filter(([name]) => !ofOneConnection.includes(name));
        response.writeHead(answered.status, headers.flat()).end(Buffer.from(await answered.arrayBuffer()));
      });
  }).setTimeout(silentMsMax);
  server.maxConnections = connectionsMax;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  async function answer(request: IncomingMessage): Promise<Response> {
    const { method = 'GET', headers: given } = request;
    const url = URL.parse(request.url ?? '', 'http://node');
    const route = `${method} ${url?.pathname}`;
    const isFile = files.test(route);
    // A page of another site can let its own name lead here.
    if (given.host !== host || !(isFile || calls.some((call) => call.test(route))))
      return refusal(403, new EngramError('forbidden', 'this is not an address of the page', { hint }));
    if (!isFile && !timingSafeEqual(hashOfSecret(given.authorization ?? ''), wanted))
      return refusal(401, new EngramError('unauthenticated', 'the token of the page is missing or old', { hint }));
    const body = method === 'POST' ? await bodyOf(request) : null;
    if (body === undefined) {
      const why = `the body has more than ${bodyBytesMax} bytes`;
      return refusal(413, new EngramError('payload_too_large', why, { hint: 'Send a shorter text.' }));
    }
    const idempotencyKey = given['idempotency-key'];
    return node(`http://node${url!.pathname}${isFile ? '' : url!.search}`, {
      method,
      headers: {
        accept: isFile ? 'text/html' : 'application/json',
        [ownersHeader]: 'shown',
        ...(body && { 'content-type': 'application/json' }),
        ...(typeof idempotencyKey === 'string' && { 'idempotency-key': idempotencyKey }),
      },
      body,
      signal: AbortSignal.timeout(answerMsMax),
    });
  }

  return { url: `http://${host}/#key=${token}`, close: () => server.close().closeAllConnections() };
}

/** Undefined if it is too long. */
async function bodyOf(request: IncomingMessage): Promise<Buffer | undefined> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>)
    if ((bytes += part.length) <= bodyBytesMax) parts.push(part);
  return bytes <= bodyBytesMax ? Buffer.concat(parts) : undefined;
}

/** An error as a node sends it. The page repeats the call. */
function refusal(status: number, error: unknown): Response {
  const { code, message, hint, retryable } =
    error instanceof EngramError
      ? error
      : new EngramError('unavailable', 'the memory node did not respond', {
          hint: 'Try again.',
          retryable: true,
        });
  return Response.json({ error: { code, message, hint, retryable } }, { status });
}
