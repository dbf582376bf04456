/**
 * Lets a browser of this user open the page of the node that agents share. A browser cannot call that node: it changes its port, has a
 * certificate of its own, and wants a key from a file.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { EngramError } from '@engram/client';
import type { SharedNode } from './shared-node.js';

export interface LocalPage {
  /** With the token, without which only the empty page is served. */
  readonly url: string;
  close(): void;
}

/** What a node accepts by default. */
const bodyBytesMax = 4 * 1_048_576;
const connectionsMax = 64;
/** Longer than the search for a node, which knows better what went wrong. */
const answerMsMax = 25_000;
const passedOn = ['accept', 'content-type', 'idempotency-key'];
const ofOneConnection = ['connection', 'keep-alive', 'transfer-encoding', 'strict-transport-security'];

/** Listens on loopback, and passes requests on. Those with the token get the key of the node. */
export async function servePage(node: Pick<SharedNode, 'fetch' | 'fetchWithoutKey'>): Promise<LocalPage> {
  const token = `page_${randomBytes(24).toString('hex')}`;
  const wanted = hashOf(`Bearer ${token}`);
  const server = createServer((request, response) => {
    void answer(request)
      .catch((error: unknown) => refusal(503, error))
      .then(async (answered) => {
        const headers = [...answered.headers].filter(([name]) => !ofOneConnection.includes(name));
        response.writeHead(answered.status, headers.flat()).end(Buffer.from(await answered.arrayBuffer()));
      });
  });
  server.maxConnections = connectionsMax;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  async function answer(request: IncomingMessage): Promise<Response> {
    const { method = 'GET', url: path = '', headers: given } = request;
    // A page of another site can let its own name lead here.
    if (given.host !== host || !path.startsWith('/'))
      return refusal(403, new EngramError('forbidden', 'this is not the address of the page', { hint }));
    const hasToken = timingSafeEqual(hashOf(given.authorization ?? ''), wanted);
    if (!hasToken && method !== 'GET')
      return refusal(401, new EngramError('unauthenticated', 'the token of the page is missing', { hint }));
    const body = method === 'GET' ? null : await bodyOf(request);
    if (body === undefined) {
      const why = `the body has more than ${bodyBytesMax} bytes`;
      return refusal(413, new EngramError('payload_too_large', why, { hint: 'Send a shorter text.' }));
    }
    const headers = Object.fromEntries(passedOn.flatMap((name) => (given[name] ? [[name, String(given[name])]] : [])));
    const init = { method, headers, body, signal: AbortSignal.timeout(answerMsMax) };
    return (hasToken ? node.fetch : node.fetchWithoutKey)(`http://node${path}`, init);
  }

  return { url: `http://${host}/#key=${token}`, close: () => server.close().closeAllConnections() };
}

const hint = 'Open the address that `engram page` has printed.';

/** Undefined if it is too long. */
async function bodyOf(request: IncomingMessage): Promise<Buffer | undefined> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>)
    if ((bytes += part.length) <= bodyBytesMax) parts.push(part);
  return bytes <= bodyBytesMax ? Buffer.concat(parts) : undefined;
}

/** An error as a node sends it. A node that was killed is started again by the next request. */
function refusal(status: number, error: unknown): Response {
  const { code, message, hint, retryable } =
    error instanceof EngramError
      ? error
      : new EngramError('unavailable', 'the node of the memories did not answer', {
          hint: 'Try again.',
          retryable: true,
        });
  return Response.json({ error: { code, message, hint, retryable } }, { status });
}

function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
