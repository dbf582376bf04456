import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';
import { answerOf } from '../../test/sockets-fixtures.js';

let node: HttpNode;
let port: number;
/** Only for the tests of timeouts. On a busy machine, it would cut the requests of the others. */
let impatient: HttpNode;
let impatientPort: number;
beforeAll(async () => {
  node = await httpNode({ bodyBytesMax: 50_000 });
  impatient = await httpNode({ headersTimeoutMs: 300, requestTimeoutMs: 600, connectionsMax: 50 });
  [port, impatientPort] = [await listen(node), await listen(impatient)];
});
afterAll(() => Promise.all([node.close(), impatient.close()]));

async function listen({ server }: HttpNode): Promise<number> {
  await server.listen({ host: '127.0.0.1', port: 0 });
  return (server.server.address() as AddressInfo).port;
}

/** Sends raw bytes and reads until the server closes the connection, or until `enough` has arrived. */
function raw(bytes: string | Buffer, enough: (text: string) => boolean = () => false, to = port): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = '';
    const socket: Socket = connect(to, '127.0.0.1', () => socket.write(bytes));
    socket.on('data', (chunk) => {
      text += chunk.toString('latin1');
      if (enough(text)) socket.destroy();
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(text));
  });
}

test.each<[what: string, bytes: string | Buffer, status: number, code: string]>([
  ['what is not HTTP', 'HELLO\r\n\r\n', 400, 'invalid_argument'],
  ['a TLS greeting', Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01]), 400, 'invalid_argument'],
  ['a header with a NUL', 'GET / HTTP/1.1\r\nHost: x\r\nX: a\0b\r\n\r\n', 400, 'invalid_argument'],
  ['a method that does not exist', 'FROB / HTTP/1.1\r\nHost: x\r\n\r\n', 400, 'invalid_argument'],
  [
    'two different lengths',
    'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n{}',
    400,
    'invalid_argument',
  ],
  [
    'a length and chunks',
    'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
    400,
    'invalid_argument',
  ],
  [
    'a chunk size that is none',
    'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n',
    400,
    'invalid_argument',
  ],
  ['headers of 20 KiB', `GET / HTTP/1.1\r\nHost: x\r\nX: ${'a'.repeat(20_000)}\r\n\r\n`, 431, 'payload_too_large'],
  ['a path of 20 KiB', `GET /${'a'.repeat(20_000)} HTTP/1.1\r\nHost: x\r\n\r\n`, 431, 'payload_too_large'],
])('%s is answered in the common error format, and the connection is closed', async (_what, bytes, status, code) => {
  const answer = answerOf(await raw(bytes));
  expect(answer).toMatchObject({ status, error: { code } });
  expect(answer.error?.hint).not.toBe('');
  expect(answer.error?.request_id).not.toBe('');
  expect(answer.headers).toContain('connection: close');
});

test('a request without a Host header is refused, except in HTTP/1.0', async () => {
  expect(answerOf(await raw('GET /livez HTTP/1.1\r\nConnection: close\r\n\r\n'))).toMatchObject({
    status: 400,
    error: { code: 'invalid_argument' },
  });
  expect(answerOf(await raw('GET /livez HTTP/1.0\r\n\r\n')).status).toBe(200);
});

test('an unknown expectation is ignored', async () => {
  expect(
    answerOf(await raw('GET /livez HTTP/1.1\r\nHost: x\r\nExpect: wonders\r\nConnection: close\r\n\r\n')).status,
  ).toBe(200);
});

test.concurrent.each([
  ['headers', 'GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow'],
  [
    'body',
    'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 20\r\n\r\n{"content"',
  ],
])('a client that never finishes its %s is answered 408', async (_what, bytes) => {
  const answer = answerOf(await raw(bytes, undefined, impatientPort));
  expect(answer).toMatchObject({ status: 408, error: { code: 'deadline_exceeded' } });
});

test.concurrent('a stream that times out while its results are being sent is cut, without a second response inside the first', async () => {
  const line = '{"space":"streamed","content":"the first line"}\n';
  const head =
    'POST /api/v1/memory/batch HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\nContent-Length: 999';

  const received = await raw(`${head}\r\n\r\n${line}`, undefined, impatientPort);

  expect(received.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 200']);
});

test.each([
  ['/api/v1/memory/%2e%2e', 400],
  ['/api/v1/memory/..', 400],
  ['/api/v1/memory/../../etc/passwd', 404],
  ['/docs/static/%2e%2e%2f%2e%2e%2fpackage.json', 404],
  ['/docs/static/../../package.json', 400],
])('the path %s, sent without encoding, is answered with %i', async (path, status) => {
  const answer = answerOf(await raw(`GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`));
  expect(answer.status).toBe(status);
});

test('an announced body that is too large is refused before it is sent', async () => {
  const head =
    'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 50001\r\n\r\n';
  const answer = answerOf(await raw(head, (text) => text.includes('}}')));
  expect(answer).toMatchObject({ status: 413, error: { code: 'payload_too_large' } });
  expect(answer.headers).toContain('connection: close');
});

test('a client that sends far too much without a Content-Length can read the error, and only the limit is buffered', async () => {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const outgoing = request(
      { port, method: 'POST', path: '/api/v1/memory', headers: { 'content-type': 'application/json' } },
      resolve,
    );
    outgoing.on('error', reject);
    // Chunked encoding, so nothing announces the 4 MB.
    for (let i = 0; i < 64; i++) outgoing.write(Buffer.alloc(65_536, 0x20));
    outgoing.end();
  });
  let body = '';
  for await (const chunk of response) body += String(chunk);
  expect(response.statusCode).toBe(413);
  expect(response.headers.connection).toBe('close');
  expect(JSON.parse(body)).toMatchObject({ error: { code: 'payload_too_large' } });
});

test('a refused client can finish sending without a connection reset', async () => {
  const chunk = `${(65_536).toString(16)}\r\n${' '.repeat(65_536)}\r\n`;
  const socket = connect(port, '127.0.0.1', () =>
    socket.write(
      `POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n${chunk}`,
    ),
  );
  const answered = new Promise<string>((resolve) => socket.once('data', (data) => resolve(data.toString())));
  const failed: Error[] = [];
  socket.on('error', (error) => failed.push(error));
  expect(await answered).toContain('payload_too_large');
  for (let i = 0; i < 8; i++) await new Promise((resolve) => socket.write(chunk, resolve));
  socket.end('0\r\n\r\n');
  await new Promise((resolve) => socket.once('close', resolve));
  expect(failed).toEqual([]);
});

test('a client that reads only after it has sent all of a large body gets the error', async () => {
  const bytes = 12 * 2 ** 20;
  const socket = connect(port, '127.0.0.1').pause();
  socket.write(
    `POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${bytes}\r\n\r\n`,
  );
  socket.on('error', () => undefined);
  expect(await new Promise((resolve) => socket.write(Buffer.alloc(bytes, 0x20), resolve))).toBeFalsy();
  expect((await socket.toArray()).join('')).toContain('payload_too_large');
});

test.each(['/api/v1/recall?limit=x', '/nothing'])('a refused GET %s keeps its connection', async (path) => {
  const socket = connect(port, '127.0.0.1');
  socket.write(`GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`);
  expect(String(await new Promise((resolve) => socket.once('data', resolve)))).toMatch(/^HTTP\/1.1 40[04]/);
  socket.write('GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
  expect((await socket.toArray()).join('')).toContain('HTTP/1.1 200');
});

test('an upload to a route that does not exist is answered without reading it', async () => {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const outgoing = request(
      { port, method: 'POST', path: '/api/v1/nothing', headers: { 'content-type': 'application/json' } },
      resolve,
    );
    outgoing.on('error', reject);
    for (let i = 0; i < 32; i++) outgoing.write(Buffer.alloc(65_536, 0x20));
    outgoing.end();
  });
  response.resume();
  expect(response.statusCode).toBe(404);
});

test('a body that ends early is not stored, and the next connection is served', async () => {
  await new Promise<void>((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.end(
        'POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{"content":"half',
      );
    });
    socket.resume();
    socket.on('close', () => resolve());
  });
  const answer = answerOf(await raw('GET /api/v1/memory HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'));
  expect(answer.status).toBe(200);
  expect(node.engine.list('default' as never, { limit: 10 }).memories).toEqual([]);
});

test('requests on one connection are answered in order, also after an invalid one', async () => {
  const store = (body: string): string =>
    `POST /api/v1/memory HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
  const text = await raw(
    `${store('{"content":')}${store('{"id":"pipelined","content":"x"}')}GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`,
  );
  expect([...text.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => status)).toEqual(['400', '201', '200']);
});

test('the limits of connections and times are applied to the server', () => {
  const { maxConnections, headersTimeout, requestTimeout, keepAliveTimeout, maxRequestsPerSocket } =
    impatient.server.server;
  expect({ maxConnections, headersTimeout, requestTimeout, keepAliveTimeout, maxRequestsPerSocket }).toEqual({
    maxConnections: 50,
    headersTimeout: 300,
    requestTimeout: 600,
    keepAliveTimeout: 72_000,
    maxRequestsPerSocket: 0,
  });
});

test.each([
  ['head', 20],
  ['body', -5],
])('a store whose %s arrives after its 408 is not stored', async (space, cutAt) => {
  const body = JSON.stringify({ memory_space: space, content: 'too late' });
  const head = `POST /api/v1/memory HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\ncontent-length: ${body.length}`;
  const request = `${head}\r\n\r\n${body}`;
  const { server } = impatient;
  const socket = connect({ host: '127.0.0.1', port: impatientPort, allowHalfOpen: true });
  socket.write(request.slice(0, cutAt));
  expect(String(await once(socket, 'data'))).toContain('408');

  socket.write(request.slice(cutAt));
  for (const content of ['later', 'even later'])
    await server.inject({ method: 'POST', url: '/api/v1/memory', body: { content } });

  expect((await server.inject(`/api/v1/spaces/${space}`)).statusCode).toBe(404);
  socket.destroy();
});

test('a request that waited for a paused node gets 503, not the 408 of a slow client', async () => {
  const socket = connect(impatientPort, '127.0.0.1');
  await Promise.all([once(socket, 'connect'), once(impatient.server.server, 'connection')]);
  await new Promise(setImmediate);

  socket.write('GET /livez HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);

  expect(answerOf(String(await once(socket, 'data')))).toMatchObject({ status: 503, error: { retryable: true } });
  socket.destroy();
});
