import { setTimeout as pause } from 'node:timers/promises';
import { EngramClient } from '@engram/client';
import type { Reranker } from '@engram/embedder';
import { operationsAlone, type Caller, type Engine } from '@engram/engine/internal/node';
import { createMemoryClient } from '@engram/rpc';
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { httpNode } from '../../test/http-node.js';
import { startGrpcServer } from '../grpc/grpc-server.js';
import { StillLoading } from './late-model.js';
import { withReranker } from './reranked-operations.js';

/** The model is replaced by a rule. */
const likesNine: Reranker['relevance'] = async (_, texts) => texts.map((text) => (text.includes('nine') ? 9 : -9));
let relevance = likesNine;
beforeEach(() => void (relevance = likesNine));

const warnings: string[] = [];
const log = { warn: (_: object, message: string) => void warnings.push(message) };
const reranking = (engine: Engine) =>
  withReranker(
    operationsAlone(engine),
    { relevance: (...given) => relevance(...given) },
    { timeoutMs: 200, hits: 20 },
    log as never,
  );
const node = await httpNode({}, {}, (engine) => ({ operationsFor: reranking(engine) }));
afterAll(() => node.close());
const client = new EngramClient(await node.server.listen({ host: '127.0.0.1', port: 0 }));
const [first, second] = ['Ferry, ferry', 'The old ferry to Bergen leaves at nine'];
await client.remember(first, { whenMs: 0, confidence: 1, tags: ['travel'] });
await client.remember(second, { whenMs: 86_400_000, confidence: 0.5 });

test('a memory from beyond the limit comes first, and its parts say why', async () => {
  const { memories, confidence, rerankSkipped } = await client.recall('ferry', { limit: 1, explain: true });
  expect(memories.map(({ memory }) => memory.content)).toEqual([second]);
  const { parts, score } = memories[0]!;
  expect(parts!.reranker).toBeGreaterThan(0);
  expect(parts!.lexical + parts!.neighbours + parts!.reranker!).toBe(score);
  expect(confidence).toBe(memories[0]!.confidence);
  expect(rerankSkipped).toBeUndefined();
});

test('a hit that the model takes below min_confidence is left out, also if it is the last', async () => {
  relevance = async (_, texts) => texts.map(() => 0);
  const before = await client.recall('ferry', { limit: 1 });
  const options = { minConfidence: before.confidence - 0.01 };
  expect((await client.recall('ferry', options)).memories).toHaveLength(1);
  relevance = likesNine;
  expect(await client.recall('ferry', options)).toMatchObject({ memories: [], confidence: 0 });
});

test('the confidence of a partial answer is that of its best hit after the model, less the penalty', async () => {
  const recall: Engine['recall'] = async (request) => ({ ...(await node.engine.recall(request)), penalty: 0.25 });
  const operations = withReranker(
    () => ({ recall }) as Engine,
    { relevance },
    { timeoutMs: 200, hits: 20 },
    log as never,
  );
  const caller = { remainingMs: () => 1_000 } as Caller;
  const { memories, confidence } = await operations(caller).recall({ spaces: '*', cue: { text: 'ferry' }, limit: 5 });
  expect(confidence).toBe(0.75 * Math.max(...memories.map((hit) => hit.confidence)));
});

test('a model that is still loading is no reason for a warning', async () => {
  const before = warnings.length;
  relevance = () => Promise.reject(new StillLoading('unavailable', 'loading'));
  expect((await client.recall('ferry')).rerankSkipped).toContain('not ready');
  expect(warnings).toHaveLength(before);
});

test('a model that is slow is stopped, and the answer has the first ranking and says so', async () => {
  let given: AbortSignal | undefined;
  relevance = (_, __, { signal } = {}) =>
    new Promise((_resolve, reject) => (given = signal)!.addEventListener('abort', () => reject(new Error('stopped'))));
  expect(await client.recall('ferry', { limit: 1 })).toMatchObject({
    memories: [{ memory: { content: first } }],
    partial: false,
    rerankSkipped: 'the reranker did not respond within 200 ms (memory.reranker_timeout_ms)',
  });
  expect(given!.aborted).toBe(true);
});

test('a recall with a time limit of its own waits no longer for the model', async () => {
  relevance = () => new Promise(() => undefined);
  const answer = await node.server.inject('/api/v1/recall?q=ferry&timeout_ms=100');
  const [, ms] = /within (\d+) ms \(the rest of the recall timeout/.exec(
    answer.json<{ rerank_skipped: string }>().rerank_skipped,
  )!;
  expect(Number(ms)).toBeLessThan(100);
});

test('the model gets only the time that the search has left', async () => {
  const recall: Engine['recall'] = ({ timeoutMs, ...request }) => pause(2 * timeoutMs!, node.engine.recall(request));
  const never = { relevance: () => new Promise<never>(() => undefined) };
  const operations = withReranker(() => ({ recall }) as Engine, never, { timeoutMs: 200, hits: 20 }, { warn() {} });
  const request = { spaces: '*', cue: { text: 'ferry' }, limit: 5, timeoutMs: 10 } as const;
  const { rerankSkipped } = await operations({ remainingMs: () => Infinity } as Caller).recall(request);
  expect(rerankSkipped).toContain('within 0 ms');
});

test('an early answer has no more hits than were asked for, although the model gets more', async () => {
  const recall: Engine['recall'] = async (request) => {
    const answer = await node.engine.recall(request);
    request.onImproved(answer);
    return answer;
  };
  const operations = withReranker(
    () => ({ recall }) as Engine,
    { relevance },
    { timeoutMs: 200, hits: 20 },
    { warn() {} },
  );
  const early: string[][] = [];
  const onImproved = ({ memories }) => early.push(memories.map(({ memory }) => memory.content));
  const request = { spaces: '*', cue: { text: 'ferry' }, limit: 1, onImproved } as const;
  await operations({ remainingMs: () => Infinity } as Caller).recall(request);
  expect(early).toEqual([[first]]);
});

test('a model that fails is logged once, and clients do not learn its paths', async () => {
  relevance = () => Promise.reject(new Error('/var/lib/models is gone'));
  await client.recall('ferry');
  const { memories, rerankSkipped } = await client.recall('ferry');
  expect(memories.map(({ memory }) => memory.content)).toEqual([first, second]);
  expect(rerankSkipped).toBe('the reranker is not ready, or is overloaded');
  expect(warnings).toEqual(['recalls are served without the reranker']);
});

test('a cue without text, and one without hits, need no model', async () => {
  relevance = () => Promise.reject(new Error('asked'));
  expect(await client.recall({ tags: ['travel'] })).not.toHaveProperty('rerankSkipped');
  expect(await client.recall('zebra')).not.toHaveProperty('rerankSkipped');
});

test('over gRPC, an answer has what the model added, or why it was not used', async () => {
  const { engine } = node;
  const server = await startGrpcServer({
    bind: '127.0.0.1:0',
    engine,
    operationsFor: reranking(engine),
    log: { error: () => undefined },
  });
  const grpc = createMemoryClient({ address: server.address });
  onTestFinished(() => (grpc.close(), server.close(1_000)));
  const recall = () => grpc.recall({ cue: { text: 'ferry' }, limit: 1, explain: true });

  const ranked = await recall();
  expect(ranked.memories[0]!.memory!.content).toBe(second);
  expect(ranked.memories[0]!.parts!.reranker).toBeGreaterThan(0);
  expect(ranked.rerankSkipped).toBeUndefined();

  relevance = () => Promise.reject(new Error('gone'));
  const skipped = await recall();
  expect(skipped.memories[0]!.parts!.reranker).toBeUndefined();
  expect(skipped.rerankSkipped).toBe('the reranker is not ready, or is overloaded');
});
