import { slotOfKey } from '@engram/memory/internal/node';
import { expect, test, vi } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';

const put = (key: string, content: string, more = {}) => ({
  space: notes,
  content,
  tags: [],
  metadata: { 'engram.key': key },
  ...more,
});

test('a put that waits for the first vector of its space is not overtaken by a later one of its key', async () => {
  const { engine, replicas } = await engineWithReplicas();
  replicas.format = 5;
  const vector = { embedding: Float32Array.of(1, 2) };
  await engine.storeBatch([put('plan', 'free', vector), put('city', 'Oslo', vector), put('city', 'Graz')]);
  expect(engine.get(notes, slotOfKey('city')).content).toBe('Graz');
});

test('a batch whose first put of a key was refused for the moment can be repeated under its idempotency key', async () => {
  const { engine, replicas } = await engineWithReplicas();
  replicas.format = 5;
  const checkWritable = replicas.checkWritable.bind(replicas);
  let checks = 0;
  replicas.checkWritable = () => ((replicas.isPrimary = ++checks > 1), checkWritable());
  const batch = [put('city', 'Oslo'), put('plan', 'free'), put('city', 'Graz')];
  const send = async () => (await engine.storeBatch(batch, { idempotencyKey: 'once' })).map(({ outcome }) => outcome);
  expect(await send()).toEqual(['refused', 'stored', 'refused']);
  expect(await send()).toEqual(['stored', 'already-stored', 'stored']);
  expect(engine.get(notes, slotOfKey('city')).content).toBe('Graz');
});

test('an invalid put stops no later one of its key', async () => {
  const { engine, replicas } = await engineWithReplicas();
  replicas.format = 5;
  const results = await engine.storeBatch([put('city', 'Oslo'), put('city', ''), put('city', 'Graz')]);
  expect(results.map(({ outcome }) => outcome)).toEqual(['stored', 'refused', 'stored']);
  expect(engine.get(notes, slotOfKey('city')).content).toBe('Graz');
});

test.each([
  ['has replaced a later one says so', 1, ['already-stored', 'version_conflict'], 'Oslo'],
  ['has kept its place reports every item', 2, ['already-stored', 'already-stored'], 'Graz'],
])('after two failovers, a batch whose repeated put %s', async (_, repeated, outcomes, content) => {
  const [first, next] = [await engineWithReplicas(), await engineWithReplicas('two')];
  first.replicas.format = 5;
  Object.assign(next.replicas, { format: 5, epoch: 2 });
  const batch = [put('city', 'Oslo'), put('city', 'Graz')];
  const once = { idempotencyKey: 'once' };
  await first.engine.storeBatch(batch, once);
  const write = vi.spyOn(next.replicas, 'write');
  await next.engine.storeBatch(batch.slice(0, repeated), once);
  await first.replicas.write(write.mock.calls[0]![0], 'quorum');
  first.replicas.epoch = 3;

  const results = await first.engine.storeBatch(batch, once);

  expect(results.map(({ outcome, error }) => error?.code ?? outcome)).toEqual(outcomes);
  expect(first.engine.get(notes, slotOfKey('city')).content).toBe(content);
});
