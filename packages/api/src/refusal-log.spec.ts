import { EngramError, ManualClock } from '@engram/kernel';
import { createMemoryClient } from '@engram/rpc';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { bareNode } from '../test/http-node.js';
import { startGrpcServer } from './grpc/grpc-server.js';
import { createHttpServer } from './http/server.js';
import { ServerMetrics } from './metrics/index.js';
import { messagesMax, RefusalLog, refusalsEveryMs } from './refusal-log.js';

function logged() {
  const lines = [];
  const log = pino({ level: 'warn' }, { write: (line) => void lines.push(JSON.parse(line)) });
  const taken = () => lines.splice(0).map(({ level, code, msg, count }) => [level, code, msg, count]);
  return { lines, log, taken };
}

const noQuorum = new EngramError('unavailable', 'no quorum');

test('a refusal is logged at once, its repeats with their count, and after a quiet time at once again', () => {
  const [{ log, taken }, clock] = [logged(), new ManualClock()];
  const refusals = new RefusalLog(log, clock);
  for (let each = 0; each < 1_000; each++) refusals.add(noQuorum, {});
  expect(taken()).toEqual([[40, 'unavailable', 'no quorum', 1]]);
  clock.advance(refusalsEveryMs);
  refusals.add(noQuorum, {});
  expect(taken()).toEqual([[40, 'unavailable', 'no quorum', 999]]);
  clock.advance(2 * refusalsEveryMs);
  expect(taken()).toEqual([[40, 'unavailable', 'no quorum', 1]]);
  refusals.add(noQuorum, {});
  refusals.close();
  expect(taken()).toEqual([[40, 'unavailable', 'no quorum', 1]]);
});

test('messages of one code have a bounded number of lines, and hide no other code', () => {
  const { log, lines } = logged();
  const refusals = new RefusalLog(log, new ManualClock());
  for (let space = 0; space < 1_000; space++) refusals.add(new EngramError('unavailable', `space ${space}`), {});
  expect(lines).toHaveLength(messagesMax + 1);
  refusals.add(new EngramError('store_damaged', 'a bad page'), {});
  expect(lines.at(-1)).toMatchObject({ level: 50, msg: 'a bad page', err: { stack: expect.any(String) } });
  refusals.close();
  expect(lines.reduce((sum, { count }) => sum + count, 0)).toBe(1_001);
});

/** Each opens a server, and returns a store that fails and the end of the server. */
const servers = {
  async HTTP(options) {
    const server = createHttpServer(options);
    const store = () => server.inject({ method: 'POST', url: '/api/v1/memory', payload: { content: 'x' } });
    return { store, close: () => server.close() };
  },
  async 'the short path'(options) {
    const server = createHttpServer(options);
    const url = await server.listen({ host: '127.0.0.1', port: 0 });
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"content":"x"}' };
    return { store: async () => (await fetch(`${url}/api/v1/memory`, request)).text(), close: () => server.close() };
  },
  async gRPC(options) {
    const server = await startGrpcServer({ ...options, bind: '127.0.0.1:0' });
    const client = createMemoryClient({ address: server.address });
    onTestFinished(() => client.close());
    return {
      store: () => client.store({ draft: { content: 'x' } }).catch(() => undefined),
      close: () => server.close(0),
    };
  },
};

test.each(Object.keys(servers))('%s counts refusals up to its end, and logs each bug @slow', async (name) => {
  const { engine, close: closeNode } = await bareNode();
  onTestFinished(closeNode);
  const { log, taken } = logged();
  const full = new EngramError('capacity_exhausted', 'no RAM');
  const failures = [
    full,
    new Error('a bug'),
    full,
    new EngramError('invalid_argument', 'bad'),
    new Error('a bug'),
    full,
  ];
  const operationsFor = () => ({ store: () => Promise.reject(failures.shift()) });
  const { store, close } = await servers[name]({ engine, operationsFor, log, metrics: new ServerMetrics('0') });
  while (failures.length > 0) await store();
  await close();
  expect(taken().map(([, , msg, count]) => (count === undefined ? 'bug' : `${msg} ${count}`))).toEqual([
    'no RAM 1',
    'bug',
    'bug',
    'no RAM 2',
  ]);
});
