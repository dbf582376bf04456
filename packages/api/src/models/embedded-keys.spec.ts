import { slotOfKey } from '@engram/memory/internal/node';
import { afterAll, expect, test } from 'vitest';
import { bareNode } from '../../test/http-node.js';
import { KeyOrder } from '../key-order.js';
import { withVectors } from './embedded-operations.js';

const node = await bareNode();
afterAll(() => node.close());
const { engine } = node;

let calls = 0;
/** No two attempts get the same vector. */
const embed = async (texts) => texts.map(() => Float32Array.of(1, ++calls));
const embedding = (namesRequests = false) =>
  withVectors(
    () => engine,
    { embed },
    console,
    () => namesRequests,
  )({ remainingMs: () => 60_000 });
const city = (space, content, more = {}) => ({ space, content, tags: [], metadata: { 'engram.key': 'city' }, ...more });
const textsOf = (space) => engine.list(space, { limit: 9 }).memories.map(({ content }) => content);

test.each([false, true])(
  'a retry with another vector, or none, makes no version (named requests: %s)',
  async (names) => {
    const [space, memory] = [`retry-${names}`, embedding(names)];
    const porto = (through) => through.store(city(space, 'Porto'), { idempotencyKey: 'a' });
    const { id, embedding: vector } = (await porto(memory)).memory;
    expect(vector).toHaveLength(2);
    await memory.store(city(space, 'Graz'), { idempotencyKey: 'b', ifVersion: id });
    for (const through of [memory, engine]) expect((await porto(through)).memory.id).toBe(id);
    expect(textsOf(space)).toEqual(['Graz']);
  },
);

test('a late vector neither brings a version back nor replaces one', async () => {
  const [space, vector] = ['late', Float32Array.of(1, 0)];
  const put = async () => (await engine.store(city(space, 'Porto'))).memory;
  const found = async () =>
    (await engine.recall({ spaces: [space], cue: { embedding: vector }, limit: 9 })).memories.map(
      ({ memory }) => memory.id,
    );
  const [first, second] = [await put(), await put()];
  expect([first, second].map((memory) => engine.lateVectors.add(memory, vector))).toEqual([false, true]);
  expect([await found(), engine.get(space, slotOfKey('city'))]).toEqual([[second.id], second]);
  const third = await put();
  expect(await found()).toEqual([]);
  await engine.forget(space, slotOfKey('city'));
  expect([engine.lateVectors.add(third, vector), textsOf(space)]).toEqual([false, []]);
});

test('the last put of a batch stays where the vectors of the model do not fit', async () => {
  const [space, own] = ['other-model', { embedding: Float32Array.of(1, 0, 0) }];
  await engine.store(city(space, 'Oslo', own));
  for (const last of [city(space, 'Graz'), city(space, 'Turin', own)]) {
    const items = [city(space, 'Porto'), last].map((draft) => ({ draft }));
    await new KeyOrder().store(items, (drafts) => embedding().storeBatch(drafts));
    expect(textsOf(space)).toEqual([last.content]);
  }
});

test('a named request gets its id from its key and text, not from its vector, and keeps an id of its own', async () => {
  // Stands in for the engine: every operation returns the draft that it is given.
  const echo = new Proxy({}, { get: () => async (draft) => ({ memory: draft }) });
  const idOf = async (more, idempotencyKey, names = true) => {
    const memory = withVectors(
      () => echo,
      { embed },
      console,
      () => names,
    )({ remainingMs: () => 60_000 });
    return (await memory.store({ space: 'named', content: 'Porto', tags: [], ...more }, { idempotencyKey })).memory.id;
  };
  const id = await idOf({}, 'a');
  expect([await idOf({}, 'a'), await idOf({ id: 'own' }, 'a')]).toEqual([id, 'own']);
  expect([await idOf({}, 'b'), await idOf({ content: 'Graz' }, 'a')]).not.toContain(id);
  expect([await idOf({}, undefined), await idOf({}, 'a', false)]).toEqual([undefined, undefined]);
});
