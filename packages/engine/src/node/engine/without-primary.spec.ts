import { parseMemoryId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { describe, expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import { decodeChunk, encodeChunk } from './snapshot-chunk.js';

const draft = { space: notes, id: parseMemoryId('tea'), content: 'tea', tags: [] };

/** A replica that reaches no primary, of a space with the policy `available`. */
async function cutOff() {
  const node = await engineWithReplicas();
  const primary = { answers: false, attempts: 0, log: [] as Operation[] };
  await node.engine.setSpacePolicy(notes, { partitionPolicy: 'available' });
  await node.store('confirmed');
  node.replicas.primaries = {
    partitionPolicy: 'majority',
    canReach: () => true,
    async append(_, part) {
      primary.attempts++;
      if (!primary.answers) throw new Error('no quorum');
      primary.log.push(...decodeChunk(part));
    },
  };
  await node.restart();
  node.replicas.isPrimary = false;
  const handOver = async (): Promise<void> => {
    const before = primary.attempts;
    node.engine.withoutPrimary!.hurry();
    node.clock.advance(0);
    await expect.poll(() => primary.attempts, { interval: 1 }).toBeGreaterThan(before);
    await node.restart();
  };
  return Object.assign(node, { primary, handOver });
}

test('only a space with the policy `available` takes provisional writes', async () => {
  const { engine } = await cutOff();
  await expect(engine.withoutPrimary!.store({ ...draft, space: 'default' as never })).rejects.toMatchObject({
    code: 'unavailable',
  });
  expect(await engine.withoutPrimary!.store(draft)).toMatchObject({ durability: { reached: 'provisional' } });
});

test('a provisional write waits, through restarts, until its primary has taken it', async () => {
  const node = await cutOff();
  await node.engine.withoutPrimary!.store(draft);
  await node.handOver();
  expect([node.engine.withoutPrimary!.waiting, node.ids()]).toEqual([1, ['confirmed', 'tea']]);
  await expect(node.engine.withoutPrimary!.purge()).rejects.toThrow('wait');
  node.primary.answers = true;
  await node.handOver();
  expect([node.engine.withoutPrimary!.waiting, node.primary.log]).toMatchObject([0, [{ memory: draft }]]);
});

test('forgetting a provisional write forgets that memory only, and its text is not handed over', async () => {
  const node = await cutOff();
  const provisional = node.engine.withoutPrimary!;
  await provisional.store(draft);
  await provisional.forget(notes, draft.id);
  await expect(provisional.forget(notes, parseMemoryId('unknown'))).rejects.toMatchObject({ code: 'unavailable' });
  await expect(provisional.store(draft)).rejects.toMatchObject({ code: 'id_forgotten' });
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ kind: 'forget', id: expect.stringMatching(/^:forgotten:.*:tea$/) }]);
  expect(node.ids()).toEqual(['confirmed']);
});

test('forgetting a store that no quorum has forgets that memory only, and a confirmed one loses its id', async () => {
  const node = await cutOff();
  Object.assign(node.replicas, { isPrimary: true, answers: () => false, neededFrom: 1 });
  await node.store('tea');
  node.replicas.isPrimary = false;
  for (const id of ['tea', 'confirmed']) await node.engine.withoutPrimary!.forget(notes, parseMemoryId(id));
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ id: expect.stringMatching(/^:forgotten:.*:tea$/) }, { id: 'confirmed' }]);
});

test('a provisional write holds up the barrier of a filter before it is on the disk', async () => {
  const provisional = (await cutOff()).engine.withoutPrimary!;
  const storing = provisional.store(draft);
  expect([notes, 'default', undefined].map((space) => provisional.outstandingIn(space))).toEqual([1, 0, 1]);
  await storing;
  expect(provisional.outstandingIn(notes)).toBe(1);
});

test('a filter waits for a provisional forget on its primary, whose memory the scan would miss', async () => {
  const node = await cutOff();
  const filter = (defaultLevel = 'quorum') => {
    Object.assign(node.replicas, { isPrimary: true, defaultLevel });
    return node.engine.erasure.forgetMatching(notes, { tag: 'any', confirm: true });
  };
  await node.engine.withoutPrimary!.forget(notes, parseMemoryId('confirmed'));
  await expect(filter()).rejects.toThrow('The latest writes');
  expect(await filter('local')).toMatchObject({ durability: { reached: 'local' } });
  node.primary.answers = true;
  await node.handOver();
  expect(await filter()).toMatchObject({ durability: { reached: 'quorum' } });
});

const deletion: Operation = { kind: 'delete-space', space: notes, generation: 1, atMs: 5 };
const keyed = { idempotencyKey: 'key' };

/** The same node in a cluster, whose primary tells of a deletion of the space once `told.ageMs` is set. */
async function member({ hasReplica = false, generation = 0 } = {}) {
  const node = await cutOff();
  const provisional = node.engine.withoutPrimary!;
  const map = { table: [{ epoch: 1, primary: 'two', followers: hasReplica ? ['one'] : [] }], roster: [], policies: {} };
  const driver = {
    card: { id: 'one' },
    hasKnownDisk: true,
    map: () => map,
    mapChanged: () => new Promise(() => {}),
    position: () => undefined,
    answerCall: () => {},
    links: {},
  };
  provisional.join(driver as never, { save: async () => true } as never);
  const told = { ageMs: undefined as number | undefined, meanwhile: (): unknown => undefined };
  provisional.cluster!.termsOf = () => ({ policy: 'available', dimension: 2, generation });
  provisional.cluster!.deletionsOf = async () => {
    await told.meanwhile();
    return new Map(told.ageMs === undefined ? [] : [[notes, { generation: 1, ageMs: told.ageMs }]]);
  };
  node.primary.answers = true;
  const generations = () => node.primary.log.map((operation) => operation.generation ?? 0);
  return Object.assign(node, { provisional, told, generations });
}

describe('a deletion that the node had not heard of', () => {
  test.each([
    ['spares a later store', {}, 1],
    ['takes an earlier store', { waitMs: 100 }, 0],
    ['takes an earlier store although the time of day was set back', { waitMs: 100, jumpMs: -100 }, 0],
    ['takes an earlier store although the machine has slept', { jumpMs: 100 }, 0],
    ['takes the retry of an earlier store', { retryAgeMs: 100 }, 0],
  ])('%s', async (_, { waitMs = 0, jumpMs = 0, retryAgeMs = 0 }: Record<string, number>, generation) => {
    const node = await member();
    await node.provisional.store(draft, { retryAgeMs: () => retryAgeMs });
    node.clock.advance(waitMs);
    node.jumpWallClock(jumpMs);
    node.told.ageMs = 50;
    await node.handOver();
    expect(node.generations()).toEqual([generation]);
  });

  test('takes an earlier store that was repeated under its key', async () => {
    const node = await member();
    await node.provisional.store(draft, keyed);
    node.clock.advance(100);
    await node.provisional.store(draft, keyed);
    node.told.ageMs = 50;
    await node.handOver();
    expect(node.generations()).toEqual([0]);
  });

  test('spares a later store of a memory that the node still has', async () => {
    const node = await member();
    await node.provisional.store({ ...draft, id: parseMemoryId('confirmed'), content: 'confirmed' });
    expect(node.provisional.waiting).toBe(1);
    node.told.ageMs = 50;
    await node.handOver();
    expect(node.generations()).toEqual([1]);
  });

  test('takes a later forget of an id, which may belong to another memory by now', async () => {
    const node = await member();
    await node.provisional.forget(notes, parseMemoryId('confirmed'));
    node.told.ageMs = 50;
    await node.handOver();
    expect(node.generations()).toEqual([0]);
  });

  test('keeps a later store waiting until the replica has applied it', async () => {
    const node = await member({ hasReplica: true });
    await node.provisional.store(draft);
    node.told.ageMs = 50;
    node.provisional.hurry();
    node.clock.advance(0);
    await node.restart();
    expect([node.primary.log, node.engine.withoutPrimary!.waiting]).toEqual([[], 1]);
  });
});

test('a node without a replica writes in the generation and the dimension that it has heard of', async () => {
  const node = await member({ generation: 3 });
  await expect(node.provisional.store({ ...draft, embedding: Float32Array.of(1, 0, 0) })).rejects.toThrow('dimension');
  await node.provisional.store(draft);
  await node.handOver();
  expect(node.generations()).toEqual([3]);
});

test.each([true, false])('only a replica keeps a space that it has handed over (replica: %s)', async (hasReplica) => {
  const node = await member({ hasReplica });
  await node.provisional.store(draft);
  await node.handOver();
  expect(node.engine.spaces().find(({ space }) => space === notes)?.memories).toBe(hasReplica ? 2 : undefined);
});

test('a node without a replica drops what it has handed over, and keeps what it has taken meanwhile', async () => {
  const node = await member();
  await node.provisional.store(draft);
  node.told.meanwhile = () => {
    node.replicas.primaries!.canReach = () => false;
    return node.provisional.store({ ...draft, id: parseMemoryId('later') });
  };
  await node.handOver();
  expect(node.ids()).toEqual(['confirmed', 'later']);
});

test('a provisional retry of a store that has reached no quorum is shown, and waits for the primary', async () => {
  const { engine, replicas, ids } = await cutOff();
  Object.assign(replicas, { isPrimary: true, answers: () => false });
  await expect(engine.store(draft, { ...keyed, ack: 'quorum' })).rejects.toThrow('quorum');
  await engine.withoutPrimary!.store(draft, keyed);
  expect([engine.withoutPrimary!.waiting, ids()]).toEqual([1, ['confirmed', 'tea']]);
});

test('a provisional store that waits for another write does not outlive a deletion of its space', async () => {
  const { engine, parts } = await cutOff();
  const [first, second] = [engine.withoutPrimary!.store(draft), engine.withoutPrimary!.store(draft)];
  parts.state.merge(0, encodeChunk([deletion]));
  await Promise.all([first, expect(second).rejects.toThrow('deleted')]);
});

test('a provisional forget waits for the store of its id, and hands over its key', async () => {
  const node = await cutOff();
  const provisional = node.engine.withoutPrimary!;
  await Promise.all([provisional.store(draft, keyed), provisional.forget(notes, draft.id)]);
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ kind: 'forget', idempotency: { key: 'notes/key' } }]);
});

test('a provisional forget takes both memories if another has replaced the one that waits, in their generation', async () => {
  const node = await member();
  const { memory } = await node.provisional.store(draft);
  node.parts.state.merge(0, encodeChunk([{ kind: 'store', memory: { ...memory, content: 'coffee' } }]));
  await node.provisional.forget(notes, draft.id);
  node.told.ageMs = 50;
  await node.handOver();
  expect([node.primary.log, node.generations()]).toMatchObject([[{ kind: 'forget', id: 'tea' }], [0]]);
});

test('forgetting a store that may have diverged forgets that memory only', async () => {
  const node = await cutOff();
  Object.assign(node.replicas, { hasDiverged: true, neededFrom: 1 });
  await node.engine.withoutPrimary!.forget(notes, parseMemoryId('confirmed'));
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ id: expect.stringMatching(/^:forgotten:/) }]);
});

test('a provisional forget counts as unsent from its beginning', async () => {
  const { engine, parts } = await cutOff();
  const forgetting = engine.withoutPrimary!.forget(notes, parseMemoryId('confirmed'));
  expect(parts.state.contents.hasUnsent!()).toBe(true);
  await forgetting;
});

test('an acknowledged provisional write is durable in the store, counts as unsent, and holds up a purge', async () => {
  const { engine, parts } = await cutOff();
  await engine.withoutPrimary!.store(draft);
  expect([engine.status().store.backlog.operations, parts.state.contents.hasUnsent!(0)]).toEqual([0, true]);
  engine.purge.request();
  await expect.poll(() => engine.purge.heldBy, { interval: 1 }).toContain('provisional writes wait');
});
