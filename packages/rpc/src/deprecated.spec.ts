import { Metadata, Server, ServerCredentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import {
  answerForwarded,
  createMemoryClient,
  Cue,
  encodeSession,
  errorToStatus,
  introduction,
  ListRequest,
  ListResponse,
  MemoryDefinition,
  readIntroduction,
  RecallRequest,
  resolveFrameStreamOptions,
  serveForwardedCalls,
  SessionKeeper,
  toCallAnswerer,
  toGrpcService,
  type PartialHandlers,
} from './index.js';

const identity = (nodeId, clusterId = 'blue') => ({ nodeId, clusterId });

async function clientOf(handlers: PartialHandlers<typeof MemoryDefinition>) {
  const { definition, implementation } = toGrpcService(MemoryDefinition, handlers);
  const server = new Server();
  server.addService(definition, implementation);
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error ? reject(error) : resolve(bound),
    );
  });
  const client = createMemoryClient({ address: `127.0.0.1:${port}` });
  onTestFinished(() => {
    client.close();
    server.forceShutdown();
  });
  return client;
}

test('a method without a handler answers UNIMPLEMENTED', async () => {
  const client = await clientOf({});
  const unimplemented = { code: 'route_not_found', cause: { code: status.UNIMPLEMENTED } };

  await expect(client.listSpaces()).rejects.toMatchObject(unimplemented);
  await expect(client.storeStream([[{ content: 'tea' }]]).next()).rejects.toMatchObject(unimplemented);
});

test('a response without the fields of later releases has their defaults', async () => {
  const client = await clientOf({
    recall: () => ({ memories: [], confidence: 0.5, partial: false, missing: [], penalty: 0, tookMs: 0 }),
    list: () => ({ memories: [], next: 'b' }),
  });

  expect(await client.recall({})).toMatchObject({ confidence: 0.5, vectorFits: false, sizes: [], asked: [] });
  expect(await client.list({})).toEqual({ memories: [], next: 'b', superseded: [] });
});

test('a request without the fields of later releases encodes as with their defaults', () => {
  const { metadata: _, superseded: _superseded, ...cue } = Cue.fromPartial({ text: 'tea' });
  const { expandPatterns: _expand, partitions: _partitions, ...recall } = RecallRequest.fromPartial({ cue });
  const list = { memorySpace: 'notes', tags: [], includeEmbeddings: false };

  expect(RecallRequest.decode(RecallRequest.encode({ ...recall, cue } as never).finish())).toEqual(
    RecallRequest.fromPartial({ cue }),
  );
  expect(ListRequest.decode(ListRequest.encode(list as never).finish())).toEqual(ListRequest.fromPartial(list));
});

test('toCallAnswerer answers the methods that have a handler', async () => {
  const answer = toCallAnswerer(MemoryDefinition, { list: () => ({ memories: [], next: 'b' }) });
  const call = {
    cancelled: false,
    metadata: new Metadata(),
    getPeer: () => 'ann',
    getDeadline: () => Infinity,
    once() {},
  };
  const [list, get] = [await answer('List', Buffer.alloc(0), call), await answer('Get', Buffer.alloc(0), call)];

  expect(list.outcome === 'answered' && ListResponse.decode(list.response).next).toBe('b');
  expect(get.outcome === 'failed' && errorToStatus(get.error).code).toBe(status.UNIMPLEMENTED);
  expect(answerForwarded).toBe(serveForwardedCalls);
});

test('`unansweredMax` limits the batches in flight', async () => {
  let taken = 0;
  const client = await clientOf({
    async *storeStream(batches) {
      for await (const { sequence } of batches) yield { sequence };
    },
  });
  function* batches() {
    for (; taken < 10; taken++) yield [{ content: 'tea' }];
  }
  const answers = client.storeStream(batches(), { unansweredMax: 1 });
  await answers.next();

  expect(taken).toBeLessThanOrEqual(2);
  await answers.return();
  await expect(client.storeStream([], { unansweredMax: 0 }).next()).rejects.toThrow('option unansweredMax');
});

test('`silenceMs` sets the idle timeout', () => {
  expect(resolveFrameStreamOptions({ silenceMs: 500 })).toMatchObject({ silenceMs: 500, idleTimeoutMs: 500 });
});

test('a session keeper keeps the token of a write', () => {
  const token = encodeSession({ cluster: 1n, positions: [{ partition: 7, epoch: 1, seq: 2 }], more: false });
  const keeper = new SessionKeeper();
  keeper.wrote(token);

  expect(keeper.token).toBe(token);
});

test('an introduction names its node, and is refused by another cluster', () => {
  const metadata = introduction(identity('ann'));

  expect(readIntroduction(metadata, identity('bob'))).toBe('ann');
  expect(() => readIntroduction(metadata, identity('bob', 'green'))).toThrow('different clusters');
  expect(() => readIntroduction(new Metadata(), identity('bob'))).toThrow('no common version');
});
