import { connect, type AddressInfo } from 'node:net';
import { expect, test, vi } from 'vitest';
import { httpNode } from '../../test/http-node.js';
import { answerOf } from '../../test/sockets-fixtures.js';

test('a body that does not arrive times out long before a stream does, and its bytes are released', async () => {
  const narrow = await httpNode({
    bodyBytesMax: 1_000,
    batchBodyBytesMax: 1_000,
    lineBytesMax: 1_000,
    requestBytesInFlightMax: 1_500,
    bodyTimeoutMs: 3_000,
  });
  try {
    await narrow.server.listen({ host: '127.0.0.1', port: 0 });
    const { port: at } = narrow.server.server.address() as AddressInfo;
    const unfinished =
      'POST /api/v1/recall HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nExpect: 100-continue\r\nContent-Length: 1000\r\n\r\n{';
    const held = connect({ port: at, host: '127.0.0.1', allowHalfOpen: true }, () => held.write(unfinished));
    const received = (): Promise<string> =>
      new Promise((resolve) => held.once('data', (data) => resolve(data.toString())));
    // The node has begun to read the body.
    expect(await received()).toMatch(/^HTTP\/1.1 100 /);
    const answered = received();
    const recall = () =>
      narrow.server.inject({ method: 'POST', url: '/api/v1/recall', payload: { cue: { text: 'x'.repeat(600) } } });
    await vi.waitFor(async () => expect((await recall()).statusCode).toBe(429), 10_000);
    expect(answerOf(await answered)).toMatchObject({ status: 408, error: { code: 'deadline_exceeded' } });
    // The client keeps its half of the connection open. The node does not.
    await vi.waitFor(async () => expect((await recall()).statusCode).not.toBe(429), 10_000);
    held.destroy();
  } finally {
    await narrow.close();
  }
});
