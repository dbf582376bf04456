import { EngramError, parseMemoryId, Random } from '@engram/kernel';
import { peerHeaders } from '@engram/rpc/internal/node';
import { sessionHeader } from '@engram/rpc/internal/headers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import type { ForwardedCall } from '../requests/peer-requests.js';
import { memoryCalls } from '../requests/memory-calls.js';
import { retryAgeHeader } from '../requests/retry-age.js';
import { PartitionSizes, sizesTag } from './partition-sizes.js';
import { consistencyHeader, noForwardHeader, readMaybeStale } from './request-context.js';
import { RoutedEngine } from './routed-engine.js';
import { encodeChunk } from '../engine/snapshot-chunk.js';

type Headers = Record<string, string | undefined>;
const clusterId = '0123456789abcdefghjkmnpqrs';
const [tea, cake] = [parseMemoryId('tea'), parseMemoryId('cake')];
const draft = { space: notes, content: 'milk', tags: [] };
const cue = { cue: { text: 'tea' }, limit: 9 };
const unavailable = { code: 'unavailable' };
const notCurrent = { ...unavailable, retryable: true, hint: expect.stringContaining('`any`') };
const any = { [consistencyHeader]: 'any' };
const currentReads = [
  (operations) => operations.get(notes, tea),
  (operations) => operations.list(notes, { limit: 9 }),
  (operations) => operations.space(notes),
  (operations) => operations.recall({ ...cue, spaces: [notes], current: true }),
];

/** The primary `one` has `tea` and `cake`. Its follower `two` has only `tea`, and gets no further entry. */
async function cluster(partitionPolicy?: 'available' | 'majority') {
  const [one, two] = [await engineWithReplicas('one'), await engineWithReplicas('two')];
  for (const node of [one, two]) await node.store('tea');
  await one.store('cake');
  if (partitionPolicy) {
    two.replicas.primaries = { partitionPolicy, canReach: () => false, append: async () => {} };
    await two.restart();
  }
  [two.replicas.isPrimary, one.replicas.calls.length] = [false, 0];
  const state = {
    hasMap: true,
    clusterId: clusterId as string | undefined,
    isCut: false,
    isConfirmed: true,
    lacking: 1,
    remainingMs: Infinity,
    /** Runs while a request waits for the next map. */
    meanwhile: (): unknown => undefined,
    missingNodes: [] as string[],
    /** Runs once, after the next forwarded request. Its response is lost. */
    instead: undefined as (() => unknown) | undefined,
    /** Runs in each barrier. */
    collect: (): unknown => undefined,
  };
  const map = {
    roster: [{ id: 'one' }, { id: 'two' }],
    table: [{ epoch: 1, primary: 'one', followers: ['two'] }],
    policies: { ack: 'quorum', partitionPolicy: 'majority' },
    format: { number: 2 },
  };
  const callerOf = (header: (name: string) => string | undefined) => ({
    header,
    remainingMs: () => state.remainingMs,
    requestId: 'test',
  });
  const forward = async (to: 'one' | 'two', method: 'get', request: never, call: ForwardedCall) => {
    const ofNode: Headers = {
      [peerHeaders.forwardedBy]: to === 'one' ? 'two' : 'one',
      [peerHeaders.cluster]: clusterId,
    };
    const answered: Headers = {};
    const calls = memoryCalls({
      operationsFor: (caller) => routed[to].for(caller),
      recallTimeoutMs: 60_000,
      messageBytesMax: 2 ** 20,
      areForwarded: true,
    });
    const answerWith = (name: string, value: string) => (answered[name] = value);
    const response = await calls[method](request, {
      ...callerOf((name) => ofNode[name] ?? call.header(name)),
      answerWith,
    } as never);
    const { instead } = state;
    if (instead && method !== ('recall' as string)) {
      state.instead = undefined;
      await instead();
      throw new EngramError('unavailable', 'Disconnected.', { details: { indeterminate: true } });
    }
    call.onAnswer?.((name) => answered[name]);
    return response;
  };
  const routedEngineOf = (name: 'one' | 'two') => {
    const { engine, replicas } = { one, two }[name];
    const hasApplied = ({ seq }: { seq: number }) => seq <= replicas.progress().position.seq;
    const view = {
      map: () => (state.hasMap ? map : undefined),
      mapChanged: async () => void state.meanwhile(),
      clusterId: () => state.clusterId,
      leads: () => replicas.isPrimary,
      isAlive: () => !state.isCut,
      hasQuorum: () => !state.isCut && state.isConfirmed,
      entriesLacking: () => state.lacking,
      primaryIn: () => replicas.progress().primaryIn,
      checkEpoch: async () => state.isConfirmed,
      hasApplied,
      awaitPosition: async (position: { seq: number }) => hasApplied(position),
    };
    return new RoutedEngine(engine, {
      cluster: view as never,
      partitionOf: () => 0,
      requests: { forward } as never,
      addressOf: () => undefined,
      collect: async () => (await state.collect(), state.missingNodes as never),
      random: Random.fromSeed(name),
      budgetMs: 60_000,
      sessionWaitMs: 0,
    });
  };
  const routed = { one: routedEngineOf('one'), two: routedEngineOf('two') };
  const at = (name: 'one' | 'two', headers: Headers = {}) => routed[name].for(callerOf((header) => headers[header]));
  return { one, two, state, at };
}

describe('a read', () => {
  test('is refused by a follower that is cut off, unless it is a recall or accepts any replica', async () => {
    const { at, state } = await cluster();
    [state.isCut, state.lacking] = [true, undefined];
    for (const read of currentReads) {
      await expect(read(at('two'))).rejects.toMatchObject(notCurrent);
      const stale = at('two', any);
      await read(stale);
      expect(stale.staleReason).toBeDefined();
    }
    expect((await at('two').recall({ ...cue, spaces: [notes] })).partial).toBe(true);
  });

  test.each(['one', 'two'] as const)('at %s waits until the primary has its lease', async (name) => {
    const { at, one, state } = await cluster();
    state.lacking = undefined;
    for (const read of currentReads) {
      let waits = 0;
      one.replicas.isPrimary = false;
      state.meanwhile = () => (one.replicas.isPrimary = ++waits === 10);
      const operations = at(name);
      const { partial = false } = await read(operations);
      expect([waits >= 10, partial, operations.staleReason]).toEqual([true, false, undefined]);
    }
  });

  test('of an available space goes to the primary, and a follower that answers instead says so, and never that a memory does not exist', async () => {
    const { at, state } = await cluster('available');
    const whole = at('two');
    const { confidence } = await whole.recall({ ...cue, spaces: [notes] });
    expect([(await whole.get(notes, cake)).id, whole.staleReason]).toEqual([cake, undefined]);
    state.isCut = true;
    const stale = at('two');
    expect([(await stale.get(notes, tea)).id, stale.staleReason]).toEqual([tea, expect.stringContaining('one')]);
    await expect(at('two').get(notes, cake)).rejects.toMatchObject(unavailable);
    for (const spaces of [[notes], '*'] as const) {
      const answer = await at('two').recall({ ...cue, spaces });
      expect([answer.partial, answer.penalty > 0, answer.confidence < confidence]).toEqual([true, true, true]);
    }
    expect((await at('two').listSpaces()).missing).toMatchObject([{ partitions: [0] }]);
  });

  test.each(['one', 'two'] as const)(
    'of the sizes by %s searches no index, unlike that of a client with its tag',
    async (name) => {
      const { at, one } = await cluster();
      await one.engine.store({ ...draft, tags: [sizesTag] });
      const [search, learn] = [vi.spyOn(one.engine, 'recall'), vi.spyOn(PartitionSizes.prototype, 'learn')];
      onTestFinished(() => learn.mockRestore());
      const operations = at(name);
      await vi.waitUntil(() => learn.mock.calls.some(([, sizes]) => sizes.get(0) === 3), { interval: 1 });
      expect(search).not.toHaveBeenCalled();
      const { memories } = await operations.recall({ spaces: '*', cue: { tags: [sizesTag] }, limit: 9 });
      expect([memories.length, search.mock.calls.length]).toEqual([1, 1]);
    },
  );

  test('of the sizes searches no index on a node without a map', async () => {
    const { at, one, state } = await cluster();
    state.hasMap = false;
    const search = vi.spyOn(one.engine, 'recall');
    await at('one').recall({ ...cue, spaces: '*' });
    expect(search.mock.calls.map(([request]) => request.cue)).toEqual([cue.cue]);
  });

  test('of a list keeps its order and its cursor through another node', async () => {
    const { at, one } = await cluster();
    for (const whenMs of [2, -1, 3]) await one.engine.store({ space: notes, content: 'tea', tags: ['old'], whenMs });
    const request = { tag: 'old', order: 'newest', limit: 2 } as const;
    const first = await at('two').list(notes, request);
    const second = await at('two').list(notes, { ...request, after: first.next });
    expect([...first.memories, ...second.memories].map(({ whenMs }) => whenMs)).toEqual([3, 2, -1]);
  });

  test('of a primary without its lease is refused or marked, also through another node', async () => {
    const { at, one, state } = await cluster();
    [one.replicas.isPrimary, state.isConfirmed] = [false, false];
    for (const name of ['one', 'two'] as const) {
      for (const read of currentReads) await expect(read(at(name))).rejects.toMatchObject(notCurrent);
      expect((await at(name).recall({ ...cue, spaces: [notes] })).partial).toBe(true);
      expect((await at(name).recall({ ...cue, spaces: '*' })).partial).toBe(true);
      expect((await at(name).listSpaces()).missing).toMatchObject([{ partitions: [0] }]);
    }
  });

  test('of any replica is marked while that replica lacks entries, and the primary is asked for what it does not find', async () => {
    const { at, state } = await cluster();
    const isMarked = async (id: typeof tea) => {
      const operations = at('two', { [consistencyHeader]: 'any' });
      await operations.get(notes, id);
      return operations.staleReason !== undefined;
    };
    expect([await isMarked(tea), await isMarked(cake)]).toEqual([true, false]);
    state.lacking = 0;
    expect(await isMarked(tea)).toBe(false);
  });

  test('is marked or refused while a write that it needs may have been acknowledged', async () => {
    const { at, one } = await cluster();
    one.replicas.answers = () => false;
    await one.engine.forget(notes, tea, { ack: 'quorum' }).catch(() => {});
    one.replicas.epoch++;
    await expect(at('one', { [noForwardHeader]: '1' }).list(notes, { limit: 9 })).rejects.toMatchObject(notCurrent);
    const operations = at('one', any);
    await operations.list(notes, { limit: 9 });
    expect([operations.staleReason !== undefined, (await at('one').recall({ ...cue, spaces: '*' })).partial]).toEqual([
      true,
      true,
    ]);
    await expect(at('one', { [noForwardHeader]: '1' }).get(notes, tea)).rejects.toMatchObject(unavailable);
  });

  test.each(['one', 'two'] as const)(
    'that is linearizable fails at %s unless a majority confirms the primary, as does the refusal of such a write',
    async (name) => {
      const { at, state } = await cluster();
      const operations = () => at(name, { [consistencyHeader]: 'linearizable' });
      expect((await operations().get(notes, cake)).id).toBe(cake);
      state.isConfirmed = false;
      const taken = { ...draft, id: tea };
      await expect(operations().get(notes, cake)).rejects.toMatchObject(unavailable);
      await expect(operations().list(notes, { limit: 9 })).rejects.toMatchObject(unavailable);
      await expect(operations().recall({ ...cue, spaces: [notes] })).rejects.toMatchObject(unavailable);
      await expect(operations().store(taken)).rejects.toMatchObject(unavailable);
      expect(await operations().storeBatch([taken])).toMatchObject([{ error: unavailable }]);
    },
  );

  describe.each([
    ['one', '*'],
    ['two', '*'],
    ['one', [notes, 'other']],
    ['two', [notes, 'other']],
  ] as const)('that is linearizable at %s, of the spaces %s,', (name, spaces) => {
    const recall = (at) => at(name, { [consistencyHeader]: 'linearizable' }).recall({ ...cue, spaces });

    test('finds what a node that runs alone finds', async () => {
      const { at, one } = await cluster();
      await one.engine.store({ ...draft, space: 'other', id: 'scone' } as never);
      const alone = await one.engine.recall({ ...cue, spaces } as never);
      const idsOf = ({ memories }) => memories.map(({ id, memory }) => id ?? memory.id);
      expect(idsOf(alone)).not.toEqual([]);
      expect(idsOf(await recall(at))).toEqual(idsOf(alone));
    });

    test('fails unless a majority confirms the primary', async () => {
      const { at, state } = await cluster();
      state.isConfirmed = false;
      await expect(recall(at)).rejects.toMatchObject(unavailable);
    });
  });
});

test.each(['one', 'two'] as const)(
  'each write at %s gives a session token, which a replica without that write refuses',
  async (name) => {
    const { at, state } = await cluster();
    const writes: ((operations: ReturnType<typeof at>) => Promise<unknown>)[] = [
      (operations) => operations.store(draft),
      (operations) => operations.storeBatch([draft]),
      (operations) => operations.forget(notes, tea),
      (operations) => operations.setSpacePolicy(notes, {}),
      (operations) => operations.erasure!.forgetMatching(notes, { tag: 'none', confirm: true }),
    ];
    for (const write of writes) {
      state.isCut = false;
      const writer = at(name);
      await write(writer);
      const reader = () => at('two', { [sessionHeader]: writer.session, [consistencyHeader]: 'any' });
      expect((await reader().list(notes, { limit: 9 })).memories.map(({ id }) => id)).toContain(cake);
      state.isCut = true;
      await expect(reader().get(notes, tea)).rejects.toMatchObject({ code: 'copy_behind' });
      expect(await reader().recall({ ...cue, spaces: '*' })).toMatchObject({ partial: true, memories: [] });
    }
  },
);

describe('a forwarded write', () => {
  test('keeps its level and its key, and each item of a batch has a key of its own', async () => {
    const { at, one } = await cluster();
    await at('two').store(draft, { ack: 'all', idempotencyKey: 'key' });
    await at('two').forget(notes, tea, { ack: 'all' });
    expect(one.replicas.calls).toEqual(['store at all', 'forget at all']);
    await at('one').store(draft, { idempotencyKey: 'key' });
    for (const name of ['two', 'one'] as const) await at(name).storeBatch([draft, draft], { idempotencyKey: 'batch' });
    expect(one.ids()).toHaveLength(4);
  });

  test('whose response is lost is stored once, and not again after its space was deleted', async () => {
    const { at, one, state } = await cluster();
    state.instead = () => {};
    expect([(await at('two').store(draft)).outcome, one.ids().length]).toEqual(['stored', 3]);
    state.instead = () => one.engine.erasure.deleteSpace(notes);
    await expect(at('two').store(draft)).rejects.toThrow('deleted');
    await expect(at('one', { [retryAgeHeader]: '5' }).store(draft)).rejects.toThrow('deleted');
    expect(await at('one', { [retryAgeHeader]: '5' }).storeBatch([draft])).toMatchObject([{ outcome: 'refused' }]);
  });

  test('that is a deletion spares what was stored since, when it arrives again', async () => {
    const { at, one } = await cluster();
    const deleteSpace = one.engine.erasure.deleteSpace.bind(one.engine.erasure);
    const attempts = vi.spyOn(one.engine.erasure, 'deleteSpace');
    await at('two').erasure!.deleteSpace(notes);
    await one.store('new');
    await deleteSpace(...attempts.mock.lastCall!);
    expect(one.ids()).toEqual(['new']);
  });
});

describe('a write behind a long text that is being indexed @slow', () => {
  const content = Array.from({ length: 60_000 }, (_, at) => `word${at}`).join(' ');
  const writes = {
    store: (operations) => operations.store(draft),
    batch: (operations) => operations.storeBatch([draft]),
    forget: (operations) => operations.forget(notes, tea),
    filter: (operations) => operations.erasure.forgetMatching(notes, { tag: 'old', confirm: true }),
    policy: (operations) => operations.setSpacePolicy(notes, {}),
  };

  test.each([
    ['store', 501, true],
    ['store', 500, false],
    ['batch', 501, true],
    ['batch', 500, false],
    ['forget', 501, true],
    ['forget', 500, false],
    ['filter', 501, true],
    ['filter', 500, false],
    ['policy', 1_000, false],
  ])('%s with %i of 1 000 ms left waits for the index: %s', async (name, remainingMs, waits) => {
    const { at, one, state } = await cluster();
    await one.store('old', { tags: ['old'] });
    let isIndexed = false;
    const long = one.store('long', { content }).then(() => (isIndexed = true));
    await vi.waitUntil(() => one.ids().includes('long'), { interval: 0, timeout: 60_000 });

    state.remainingMs = 1_000;
    const writing = writes[name](at('one'));
    state.remainingMs = remainingMs;
    await writing;

    expect(isIndexed).toBe(waits);
    await long;
  });

  test('the deletion of the space does not wait for it', async () => {
    const { at, one } = await cluster();
    const spacesAfterWait = one.store('long', { content }).then(() => one.engine.spaces().map(({ space }) => space));
    await vi.waitUntil(() => one.ids().includes('long'), { interval: 0, timeout: 60_000 });

    await at('one').erasure.deleteSpace(notes);

    expect(await spacesAfterWait).not.toContain(notes);
  });
});

test('without a primary a write is provisional only in a space that is `available`, and only if it names no level', async () => {
  const { at, state } = await cluster('available');
  state.isCut = true;
  await expect(at('two').store(draft, { ack: 'local' })).rejects.toMatchObject(unavailable);
  const { memory, durability } = await at('two').store(draft);
  expect(durability.reached).toBe('provisional');
  state.isCut = false;
  const reader = at('two');
  expect([(await reader.get(notes, memory.id)).id, reader.staleReason !== undefined]).toEqual([memory.id, true]);
  const strict = await cluster('majority');
  strict.state.isCut = true;
  await expect(strict.at('two').store(draft)).rejects.toMatchObject(unavailable);
});

describe.each(['one', 'two'] as const)('an erasure through %s', (name) => {
  test('scans after its barrier, names the nodes that are missing, and keeps every part of its filter', async () => {
    const { at, one, state } = await cluster();
    const match = { tags: ['private'], whenMs: 5_000, metadata: { owner: 'ann' } };
    const others = {
      early: { whenMs: 1 },
      late: { whenMs: 9_000 },
      other: { metadata: { owner: 'bob' } },
      untagged: { tags: [] },
    };
    for (const [id, other] of Object.entries(others)) await one.store(id, { ...match, ...other });
    Object.assign(state, { missingNodes: ['three'], collect: () => one.store('handed-over', match) });
    const filter = { tag: 'private', afterMs: 4_000, beforeMs: 6_000, metadata: match.metadata };
    expect(await at(name).erasure!.forgetMatching(notes, filter)).toMatchObject({
      matched: 1,
      missingNodes: ['three'],
    });
    expect(one.ids()).toContain('handed-over');
    await at(name).erasure!.forgetMatching(notes, { ...filter, confirm: true });
    expect(one.ids()).toEqual(['cake', 'early', 'late', 'other', 'tea', 'untagged']);
  });

  test('deletes no space in a dry run, and no later generation than it names', async () => {
    const { at, one } = await cluster();
    await at(name).erasure!.deleteSpace(notes, { dryRun: true });
    expect(one.ids()).toEqual(['cake', 'tea']);
    await at(name).erasure!.deleteSpace(notes, { generation: 0 });
    await one.store('new');
    await at(name).erasure!.deleteSpace(notes, { generation: 0 });
    expect(one.ids()).toEqual(['new']);
  });

  test('does not say that nothing was there while a node that may have it is missing', async () => {
    const { at, one, state } = await cluster();
    await one.engine.setSpacePolicy(notes, { ack: 'local' });
    state.missingNodes = ['three'];
    await expect(at(name).forget(notes, parseMemoryId('elsewhere'))).rejects.toMatchObject(unavailable);
  });
});

describe('an attempt whose outcome is unknown', () => {
  const unknown = { details: { indeterminate: true } };

  test('is not repeated after a deletion of its space, also if it is linearizable', async () => {
    const { at, one, state } = await cluster();
    state.instead = () => one.engine.erasure.deleteSpace(notes);
    await expect(at('two', { [consistencyHeader]: 'linearizable' }).store(draft)).rejects.toThrow('deleted');
  });

  test('of a batch is not repeated after a deletion of its space', async () => {
    const { at, one } = await cluster();
    vi.spyOn(one.replicas, 'write').mockImplementationOnce(async () => {
      await one.engine.erasure.deleteSpace(notes);
      throw new EngramError('not_primary', 'Deposed.', unknown);
    });
    expect(await at('one').storeBatch([draft])).toMatchObject([
      { error: { message: expect.stringContaining('deleted') } },
    ]);
  });

  test('of a batch stays unknown if the next one is refused', async () => {
    const { at, one } = await cluster();
    vi.spyOn(one.replicas, 'write')
      .mockRejectedValueOnce(new EngramError('not_primary', 'Deposed.', unknown))
      .mockRejectedValue(new EngramError('disk_full', 'No room.'));
    expect(await at('one').storeBatch([draft])).toMatchObject([{ error: { code: 'disk_full', ...unknown } }]);
  });

  test('stays unknown if the write is then refused as a provisional one', async () => {
    const { at, two, state } = await cluster('available');
    state.instead = () => (state.isCut = true);
    const store = vi
      .spyOn(two.engine.withoutPrimary!, 'store')
      .mockRejectedValue(new EngramError('disk_full', 'No room.'));
    await expect(at('two').store(draft)).rejects.toMatchObject(unknown);
    expect(store).toHaveBeenCalled();
  });
});

test('a replica that has the write of a session, but hides it, refuses the read', async () => {
  const { at, one } = await cluster();
  one.replicas.answers = () => false;
  const writer = at('one');
  await writer.store(draft);
  vi.spyOn(one.engine.unconfirmed, 'doubts').mockReturnValue([{ target: {} }] as never);
  const reader = at('one', { [sessionHeader]: writer.session, [noForwardHeader]: '1' });
  await expect(reader.list(notes, { limit: 9 })).rejects.toMatchObject({ code: 'copy_behind' });
});

describe('a recall of all spaces on a node that has restarted, and has no map yet,', () => {
  test('is partial, and shows only the spaces that its caller may read', async () => {
    const { at, state } = await cluster();
    state.hasMap = false;
    expect(await at('two').recall({ ...cue, spaces: '*' })).toMatchObject({
      partial: true,
      missing: [{ space: 'default' }, { space: notes }],
    });
    expect(await at('two').recall({ ...cue, spaces: '*', within: () => false })).toMatchObject({
      memories: [],
      missing: [],
    });
  });

  test('is refused to another node, and to a session whose write it lacks', async () => {
    const { at, state } = await cluster();
    const writer = at('one');
    await writer.store(draft);
    const reader = at('two', { [sessionHeader]: writer.session });
    state.hasMap = false;
    await expect(at('two').recall({ ...cue, spaces: '*', partitions: [0] })).rejects.toMatchObject(unavailable);
    await expect(reader.recall({ ...cue, spaces: '*' })).rejects.toMatchObject({ code: 'copy_behind' });
  });
});

test('a node without a map refuses a linearizable read, and one without a cluster what is forwarded to it', async () => {
  const { at, state } = await cluster();
  Object.assign(state, { hasMap: false, clusterId: undefined });
  const operations = at('two', { [consistencyHeader]: 'linearizable', [noForwardHeader]: '1' });
  await expect(operations.get(notes, tea)).rejects.toMatchObject(unavailable);
  expect(() => at('two', { [peerHeaders.forwardedBy]: 'one' })).toThrow('belongs to no cluster yet');
});

test.each([
  ['space_not_found', 'unavailable'],
  ['invalid_argument', 'invalid_argument'],
] as const)('%s of a stale replica is reported as %s', (thrown, code) =>
  expect(readMaybeStale('it lags', notes, () => Promise.reject(new EngramError(thrown, 'No.')))).rejects.toMatchObject({
    code,
  }),
);

test('only an explained recall names the nodes that were asked', async () => {
  const { at } = await cluster();
  const asked = async (explain: boolean) => (await at('two').recall({ ...cue, spaces: '*', explain })).asked;
  expect([await asked(false), (await asked(true))?.[0]]).toMatchObject([undefined, { node: 'one', partitions: 1 }]);
});

test('conflicts are listed as the primary has them, and as a follower does while the primary is missing', async () => {
  const { at, one, two, state } = await cluster();
  for (const [{ engine, parts, replicas }, id] of [
    [one, cake],
    [two, tea],
  ] as const) {
    replicas.isPrimary = true;
    await parts.state.contents.append(
      0,
      encodeChunk([{ kind: 'store', memory: { ...engine.get(notes, id), content: 'soup' } }]),
    );
  }
  two.replicas.isPrimary = false;
  expect(await at('two').listConflicts({ limit: 9 })).toMatchObject({
    conflicts: [{ memory: { id: cake } }],
    missingNodes: [],
  });
  state.isCut = true;
  expect(await at('two').listConflicts({ limit: 9 })).toMatchObject({
    conflicts: [{ memory: { id: tea } }],
    missingNodes: ['one'],
  });
});

test('what the primary refuses is not taken provisionally, nor said to be', async () => {
  const { at } = await cluster('available');
  for (const options of [{}, { ack: 'local' }] as const)
    await expect(at('two').store({ ...draft, id: cake }, options)).rejects.toMatchObject({
      code: 'id_conflict',
      hint: expect.not.stringContaining('provisionally'),
    });
});

test('a deletion waits for a primary to record the format of its cluster, but for no later format', async () => {
  const { at, one } = await cluster();
  const deleteNeeding = (neededFormat: number) => {
    vi.spyOn(one.engine.erasure, 'deleteSpace').mockRejectedValueOnce(
      new EngramError('precondition_failed', 'Too old.', { details: { neededFormat } }),
    );
    return at('one').erasure!.deleteSpace(notes, { generation: 0 });
  };
  await expect(deleteNeeding(3)).rejects.toThrow('Too old.');
  expect(await deleteNeeding(2)).toMatchObject({ memories: 2 });
});
