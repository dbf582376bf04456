/** A stand-in server for tests, and a client that calls it. It also needs `@grpc/grpc-js`. */
import { Server, ServerCredentials } from '@grpc/grpc-js';
import {
  AckLevel,
  createMemoryClient,
  limitReadAhead,
  MemoryDefinition,
  StoreOutcome,
  toGrpcService,
} from '@engram/rpc';

// A server that remembers in a map. The real one is `engram start`.
const contents = new Map();
const durability = { requested: AckLevel.ACK_LEVEL_LOCAL, reached: AckLevel.ACK_LEVEL_LOCAL, copies: 1 };
const { definition, implementation } = toGrpcService(MemoryDefinition, {
  store: ({ draft }) => {
    contents.set(String(contents.size + 1), draft?.content ?? '');
    return { outcome: StoreOutcome.STORE_OUTCOME_STORED, memory: undefined, durability };
  },
  async *storeStream(batches) {
    for await (const { sequence, drafts } of batches) {
      for (const { content } of drafts) contents.set(String(contents.size + 1), content);
      yield { sequence, results: drafts.map(() => ({ result: undefined })) };
    }
  },
  recall: () => ({ memories: [], confidence: 0, partial: false, missing: [], penalty: 0, tookMs: 0 }),
  get: () => ({ memory: undefined }),
  forget: () => ({ durability }),
  list: () => ({ memories: [], next: String(contents.size) }),
  listSpaces: () => ({ spaces: [], missing: [], next: undefined }),
  getSpace: () => ({ space: undefined }),
  listPatterns: () => ({ patterns: [] }),
  setSpacePolicy: () => ({ space: undefined, durability }),
});
const server = new Server({ interceptors: [limitReadAhead(1)] });
server.addService(definition, implementation);
const port = await new Promise((resolve, reject) => {
  server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
    error ? reject(error) : resolve(bound),
  );
});

const client = createMemoryClient({ address: `127.0.0.1:${port}` });
const stored = await client.store({ draft: { content: 'Ada likes tea.', tags: ['people'] } });
console.log(`durable on ${stored.durability?.copies} node`);

const batches = [[{ content: 'Zoë met Ada.' }, { content: 'They had tea.' }], [{ content: 'It rained.' }]];
for await (const { sequence, results } of client.storeStream(batches)) {
  console.log(`batch ${sequence}: ${results.length} answered`);
}

client.close();
server.forceShutdown();
