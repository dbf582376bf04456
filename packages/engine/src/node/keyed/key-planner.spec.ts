import { hlcOf } from '@engram/kernel';
import { isImported, nextVersion, slotOfKey } from '@engram/memory/internal/node';
import { expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';

test.each([
  [4, 'precondition_failed'],
  [5, 'unavailable'],
])('with format %i in the map, a put is refused as %s until the node has recorded format 5', async (number, code) => {
  const { engine, replicas } = await engineWithReplicas();
  replicas.map = () => ({ format: { number } });
  const put = () => engine.store({ space: notes, content: 'Graz', tags: [], metadata: { 'engram.key': 'city' } });
  await expect(put()).rejects.toMatchObject({ code });
  replicas.format = 5;
  expect((await put()).outcome).toBe('stored');
});

const slot = slotOfKey('city');
const city = (content: string) => ({ space: notes, content, tags: [], metadata: { 'engram.key': 'city' } });
/** The second version of a source that has had many primaries. */
const exported = (content: string, atMs: number) => ({
  ...city(content),
  id: nextVersion(slot, nextVersion(slot, undefined, 9, 0n), 9, hlcOf(atMs, 0)),
});

async function primaryIn(epoch: number) {
  const node = await engineWithReplicas(`node-${epoch}`);
  Object.assign(node.replicas, { format: 5, epoch });
  return node;
}

test('an import that has diverged loses against the put of the next primary', async () => {
  const [deposed, next] = [await primaryIn(1), await primaryIn(2)];
  const { memory } = await deposed.engine.store(exported('Oslo', 1_000));
  await next.engine.store(city('Graz'));
  await next.engine.backup.restore([{ kind: 'store', memory }]);
  expect(next.engine.get(notes, slot).content).toBe('Graz');
});

test('among replicas, an import can be repeated, and replaces only an earlier import', async () => {
  const { engine, replicas } = await primaryIn(1);
  const store = (content: string, atMs: number) =>
    engine.store(exported(content, atMs)).then(
      ({ outcome }) => outcome,
      ({ code }) => code,
    );
  expect(await store('Oslo', 2_000)).toBe('stored');
  const first = engine.get(notes, slot);
  expect(await store('Oslo', 2_000)).toBe('already-stored');
  expect(await store('Rome', 2_000)).toBe('id_conflict');
  expect(await store('Rome', 1_000)).toBe('version_conflict');
  expect(engine.get(notes, slot)).toEqual(first);
  replicas.epoch = 2;
  expect(await store('Oslo', 2_000)).toBe('already-stored');
  expect(await store('Bern', 3_000)).toBe('stored');
  await engine.store(city('Graz'));
  expect(await store('Rome', 4_000)).toBe('id_forgotten');
  expect(engine.get(notes, slot).content).toBe('Graz');
});

test.each([60_000, -60_000])('no put looks imported when each write moves the clock by %i ms', async (byMs) => {
  const [node, other] = [await primaryIn(1), await primaryIn(3)];
  node.replicas.answers = () => (node.jumpWallClock(byMs), true);
  for (const epoch of [1, 1, 2]) {
    node.replicas.epoch = epoch;
    await node.engine.store(city('Graz'), { idempotencyKey: 'once' });
    expect(isImported(node.engine.get(notes, slot))).toBe(false);
  }
  other.jumpWallClock(86_400_000);
  await other.engine.backup.restore([{ kind: 'store', memory: node.engine.get(notes, slot) }]);
  await other.restart();
  expect(isImported(other.engine.get(notes, slot))).toBe(false);
});

test('the forget of a version can be repeated after its key was put again', async () => {
  const { engine } = await primaryIn(1);
  const { memory } = await engine.store(city('Oslo'));
  await engine.forget(notes, memory.id);
  await engine.store(city('Graz'));
  await engine.forget(notes, memory.id);
  expect(engine.get(notes, slot).content).toBe('Graz');
});
