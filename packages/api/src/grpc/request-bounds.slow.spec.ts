import { once } from 'node:events';
import { connect as connectHttp2, constants, type ClientHttp2Session } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import { createMemoryClient } from '@engram/rpc';
import { afterEach, expect, test, vi } from 'vitest';
import { Admission } from '../http/admission.js';
import { startGrpcServer, type GrpcLimits } from './grpc-server.js';
import type { GrpcEngine } from './grpc-server.js';

const cleanUp: (() => unknown)[] = [];
afterEach(async () => {
  for (const step of cleanUp.splice(0).reverse()) await step();
});

async function start(limits: GrpcLimits, admission = new Admission(10, 100_000)) {
  const engine = {
    nodeId: 'n1',
    recallTimeoutMs: 1_000,
    store: async (draft: object) => ({
      outcome: 'stored',
      memory: { ...draft, id: 'm', confidence: 0.7, whenMs: 0, storedAtMs: 0 },
      durability: { requested: 'local', reached: 'local', copies: 1 },
    }),
  } as unknown as GrpcEngine;
  const failures: string[] = [];
  const metrics = {
    succeeded: () => undefined,
    batchItems: () => undefined,
    answeredForwarded: () => undefined,
    failed: (operation: string, code: string) => void failures.push(`${operation} ${code}`),
  };
  const server = await startGrpcServer({
    bind: '127.0.0.1:0',
    engine,
    metrics,
    admission,
    limits,
    log: { error: () => undefined },
  });
  cleanUp.push(() => server.close(100));
  const session = connectHttp2(`http://${server.address}`);
  cleanUp.push(() => session.destroy());
  const client = createMemoryClient({ address: server.address });
  cleanUp.push(() => client.close());
  return { address: server.address, session, client, failures };
}

/** Starts a request of the given size, sends half of it, and returns the answer. */
function halfRequest(
  session: ClientHttp2Session,
  bytes: number,
  method = 'Store',
): Promise<{ status: unknown; message: unknown }> {
  const call = session.request({
    ':method': 'POST',
    ':path': `/engram.v1.Memory/${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(bytes, 1);
  call.write(prefix.subarray(0, 2));
  call.write(Buffer.concat([prefix.subarray(2), Buffer.alloc(bytes / 2)]));
  call.on('error', () => undefined);
  return new Promise((resolve) => {
    call.once('response', (headers) =>
      resolve({ status: headers['grpc-status'], message: decodeURI(String(headers['grpc-message'])) }),
    );
  });
}

test('incomplete requests count toward the memory limit, and are released when they time out', async () => {
  const { session, client, failures } = await start({ messageTimeoutMs: 1_500 }, new Admission(10, 200_000));
  const late = [halfRequest(session, 40_000), halfRequest(session, 40_000)];
  // After this call was answered, the others have been counted.
  await client.store({ draft: { content: 'x' } });
  await vi.waitFor(async () =>
    expect(await halfRequest(session, 90_000)).toMatchObject({
      status: '8',
      message: expect.stringContaining('which is the limit of this node') as string,
    }),
  );
  for (const answer of late)
    expect(await answer).toMatchObject({
      status: '4',
      message: expect.stringContaining('did not arrive within 1500 ms') as string,
    });
  expect(failures).toEqual(expect.arrayContaining(['store overloaded', 'store deadline_exceeded']));
  await vi.waitFor(() => client.store({ draft: { content: 'x'.repeat(90_000) } }), 10_000);
});

test('an idle call counts as well, and a unary call without a request times out', async () => {
  const admission = new Admission(10, 100_000);
  const { session, client, failures } = await start({ messageTimeoutMs: 300 }, admission);
  const silent = Array.from({ length: 4 }, () => {
    const call = session.request({
      ':method': 'POST',
      ':path': '/engram.v1.Memory/Store',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    call.on('error', () => undefined);
    return new Promise((resolve) => {
      call.once('response', (headers) => resolve(headers['grpc-status']));
      call.once('close', () => resolve(call.rstCode));
    });
  });
  // Three calls take 98 304 bytes. The fourth is closed at once, the others are answered with DEADLINE_EXCEEDED in
  // time.
  expect(await silent[3]).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  expect(await Promise.all(silent.slice(0, 3))).toEqual(['4', '4', '4']);
  expect(failures.toSorted()).toEqual([
    'store deadline_exceeded',
    'store deadline_exceeded',
    'store deadline_exceeded',
    'store overloaded',
  ]);
  await vi.waitFor(() => client.store({ draft: { content: 'x' } }), 10_000);
});

test('a compressed message is refused without decompressing it: 4 KB may expand to 4 MB', async () => {
  const { session } = await start({});
  const call = session.request({
    ':method': 'POST',
    ':path': '/engram.v1.Memory/Store',
    'content-type': 'application/grpc',
    'grpc-encoding': 'gzip',
    te: 'trailers',
  });
  const packed = gzipSync(Buffer.alloc(4_000_000));
  const prefix = Buffer.alloc(5);
  prefix.writeUInt8(1, 0);
  prefix.writeUInt32BE(packed.length, 1);
  call.end(Buffer.concat([prefix, packed]));
  const [headers] = (await once(call, 'response')) as [Record<string, string>];
  expect([headers['grpc-status'], decodeURI(headers['grpc-message']!)]).toEqual([
    '12',
    expect.stringContaining('send messages uncompressed'),
  ]);
  call.destroy();
});

test('a stream may wait between messages, but it times out within a message', async () => {
  const { session } = await start({ messageTimeoutMs: 200 });
  const idle = session.request({
    ':method': 'POST',
    ':path': '/engram.v1.Memory/StoreStream',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const ended = vi.fn();
  idle.once('close', ended);
  expect(await halfRequest(session, 10_000, 'StoreStream')).toMatchObject({ status: '4' });
  expect(ended).not.toHaveBeenCalled();
  idle.destroy();
});

test('one address may use a tenth of the connections, and a new one is accepted after another was closed', async () => {
  const { address } = await start({ connectionsMax: 30 });
  const port = Number(address.split(':')[1]);
  const open = async (): Promise<Socket | 'closed'> =>
    new Promise((resolve) => {
      const socket = connect(port, '127.0.0.1');
      cleanUp.push(() => socket.destroy());
      // The server sends its settings on every connection that it accepts.
      socket.once('data', () => resolve(socket));
      socket.on('error', () => undefined);
      socket.once('close', () => resolve('closed'));
      socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0');
    });
  // The session of the test itself is the third connection.
  const [first, second] = [await open(), await open()];
  expect([typeof first, typeof second, await open()]).toEqual(['object', 'object', 'closed']);
  (first as Socket).destroy();
  await vi.waitFor(async () => expect(typeof (await open())).toBe('object'), 10_000);
});
