import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { openEngine, operationsAlone, type Engine } from '@engram/engine/internal/node';
import { ReplicatedNodes } from '@engram/engine/internal/testing';
import { parseMemoryId, parseNodeId, parseSpaceId, Random } from '@engram/kernel';
import { describe, expect, onTestFinished, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { withVectors } from './embedded-operations.js';
import { quickDisk } from '../../test/quick-tier.js';

const draft = { space: parseSpaceId('default'), content: 'The ferry leaves at nine', tags: [] };
const named = { ...draft, id: parseMemoryId('ferry') };
const keyed = { idempotencyKey: 'key' };
const [one, other] = [Float32Array.of(1, 0), Float32Array.of(1, 0.001)];

async function alone(): Promise<Engine> {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-embedded-'));
  const engine = await openEngine({
    ...quickDisk(dataDirectory, parseNodeId('ana')),
    version: 'test',
    random: Random.fromSeed('a'),
    wallClockMs: Date.now,
  });
  onTestFinished(() => engine.close().then(() => rmSync(dataDirectory, { recursive: true })));
  return engine;
}

async function primary(): Promise<Engine> {
  const nodes = new ReplicatedNodes();
  onTestFinished(() => nodes.end());
  const { engine } = await nodes.start('ana');
  nodes.setTable('ana', ['ana']);
  await expect.poll(() => engine.setSpacePolicy(draft.space, {}), { interval: 5, timeout: 30_000 }).toBeDefined();
  return engine;
}

/** A node whose model gives this vector, or fails. */
function through(engine: Engine, vector: Float32Array | undefined, isFinalized = false) {
  const embed = async (texts: readonly string[]) => texts.map(() => vector ?? expect.fail('no model'));
  const caller = { header: () => undefined, remainingMs: () => Infinity, requestId: 'r' };
  return withVectors(operationsAlone(engine), { embed }, { warn() {} }, () => isFinalized)(caller);
}

describe.for([
  ['another vector', one, other],
  ['no vector', one, undefined],
  ['the first vector', undefined, one],
] as const)('a retry that gets %s', ([, first, second]) => {
  test.for(
    someOf([
      ['on a single node', alone, false, false],
      ['during an upgrade', primary, false, false],
      ['across the end of an upgrade', primary, false, true],
      ['through a node that has not heard of that end', primary, true, false],
      ['in a cluster', primary, true, true],
    ] as const),
  )('is stored once %s, and another text is refused', async ([, open, before, after]) => {
    const engine = await open();
    const [attempt, retry] = [through(engine, first, before), through(engine, second, after)];
    for (const [given, options, code] of [
      [draft, keyed, 'idempotency_conflict'],
      [named, { idempotencyKey: 'named' }, 'idempotency_conflict'],
      [named, {}, 'id_conflict'],
    ] as const) {
      const { memory } = await attempt.store(given, options);
      for (const node of [retry, attempt])
        expect(await node.store(given, options)).toMatchObject({ outcome: 'already-stored', memory });
      await expect(retry.store({ ...given, content: 'other' }, options)).rejects.toMatchObject({ code });
    }
    await attempt.storeBatch([draft, draft, named, draft], keyed);
    const rest = await retry.storeBatch([draft, named, { ...draft, content: 'other' }], {
      ...keyed,
      places: [1, 2, 3],
    });
    expect(rest.map(({ outcome }) => outcome)).toEqual(['already-stored', 'already-stored', 'refused']);
  });

  test('has the same id on a primary that missed the first attempt @slow', async () => {
    const idsWith = async (vector: Float32Array | undefined) => {
      const node = through(await primary(), vector, true);
      const results = [await node.store(draft, keyed), ...(await node.storeBatch([draft, draft], keyed))];
      return results.map(({ memory }) => memory.id);
    };
    expect(await idsWith(second)).toEqual(await idsWith(first));
  });
});

test('another vector of the client makes another request', async () => {
  const node = through(await primary(), one, true);
  await node.store({ ...draft, embedding: one }, keyed);
  await expect(node.store({ ...draft, embedding: other }, keyed)).rejects.toMatchObject({
    code: 'idempotency_conflict',
  });
});

test('a retry does not bring back a memory that was stored and forgotten before the upgrade', async () => {
  const engine = await primary();
  const { memory } = await through(engine, one).store(draft, keyed);
  await engine.forget(draft.space, memory.id);
  await expect(through(engine, one, true).store(draft, keyed)).rejects.toMatchObject({ code: 'id_forgotten' });
  await expect(through(engine, other, true).store(draft, keyed)).rejects.toThrow();
});

test.for([
  ['has disconnected', { isGone: () => true }],
  ['has cancelled', { signal: AbortSignal.abort() }],
  ['has no time left', { remainingMs: () => 0 }],
] as const)('the model stops for a client that %s, and the retry goes on from there', async ([, gone]) => {
  const read: string[] = [];
  const embed = async (texts: readonly string[]) => texts.map((text) => Float32Array.of(1, read.push(text)));
  const engine = await alone();
  const operationsFor = withVectors(operationsAlone(engine), { embed }, { warn() {} });
  const caller = { header: () => undefined, remainingMs: () => Infinity, requestId: 'r' };
  const drafts = Array.from({ length: 20 }, (_, at) => ({ ...draft, id: parseMemoryId(`n${at}`), content: `${at}` }));
  const outcomes = async (more: object) =>
    (await operationsFor({ ...caller, ...more }).storeBatch(drafts)).map(({ outcome }) => outcome);

  expect(await outcomes(gone)).toEqual(drafts.map((_, at) => (at < 8 ? 'stored' : 'refused')));
  expect(await outcomes({})).toEqual(drafts.map((_, at) => (at < 8 ? 'already-stored' : 'stored')));
  expect(read).toEqual(drafts.map(({ content }) => content));
  expect(drafts.map(({ space, id }) => engine.get(space, id).embedding![1])).toEqual(drafts.map((_, at) => at + 1));
});

test('the ids that a key gives do not depend on the slices of a batch', async () => {
  const node = through(await primary(), one, true);
  const all = await node.storeBatch(
    Array.from({ length: 10 }, () => draft),
    keyed,
  );
  expect(new Set(all.map(({ memory }) => memory.id)).size).toBe(10);
  expect(await node.storeBatch([draft], { ...keyed, places: [9] })).toMatchObject([{ memory: all[9]!.memory }]);
});

describe('the model and the search share the timeout of a recall', () => {
  /** Returns what the search is asked. */
  const recall = (embedCue: () => Promise<Float32Array>, timeoutMs: number | undefined) => {
    const search = new Proxy({}, { get: () => async (request: object) => request });
    const operations = withVectors(() => search, { embedCue }, { warn() {} })({ remainingMs: () => Infinity });
    return operations.recall({ spaces: '*', cue: { text: 'When does the ferry leave?' }, limit: 1, timeoutMs });
  };

  test('the search gets the time that the model has left', async () => {
    const { cue, timeoutMs } = await recall(() => pause(25, one), 60_000);
    expect(cue.embedding).toBe(one);
    expect(timeoutMs).toBeLessThan(60_000 - 20);
  });

  test('a model that needs most of the time is left out', async () => {
    const { cue, timeoutMs } = await recall(() => pause(1_000, one, { ref: false }), 50);
    expect(cue.embedding).toBeUndefined();
    expect(timeoutMs).toBeLessThan(30);
  });

  test('a recall without a timeout keeps the default of the search', async () => {
    expect(await recall(async () => one, undefined)).toMatchObject({ cue: { embedding: one }, timeoutMs: undefined });
  });
});
