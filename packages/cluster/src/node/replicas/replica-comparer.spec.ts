import { EngramError, ManualClock, type NodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../../test/maps.js';
import { ReplicaComparer, type ComparerParts } from './replica-comparer.js';

/** The primary `a` and its follower `b`, each with a set of keys at entry 5. `c` has no replica. */
function replicas(ofPrimary: string[], ofFollower: string[], ofMoved?: string[]) {
  const clock = new ManualClock();
  const map = mapOf(['a', 'b', 'c'], [placed('a', ['b'])]);
  const state = { followerSeq: 5, leads: true, unsentOn: '' };
  const done: string[] = [];
  const comparers = new Map<NodeId, ReplicaComparer>();
  const ask = async (from: string, to: string, method: string, request: Buffer) =>
    comparers.get(node(to))!.answering(undefined as never)(method, request, { getPeer: () => from } as never);
  for (const [name, keys] of Object.entries({ a: ofPrimary, b: ofFollower, ...(ofMoved && { c: ofMoved }) })) {
    const seqOf = (): number => (name === 'a' ? 5 : state.followerSeq);
    const parts = {
      self: node(name),
      contents: {
        digest: () => keys.join().length,
        marks: () => [],
        hasUnsent: () => state.unsentOn === name,
        fingerprints: (_: number, after = '', limit = Infinity) =>
          keys
            .filter((key) => key > after)
            .slice(0, limit)
            .map((key) => ({ key, fingerprint: 1, isTombstone: false })),
        read: (_: number, wanted: string[]) => Buffer.from(wanted.join()),
        append: async (_: number, part: Uint8Array) => void done.push(`${name} appends ${part}`),
        isMutable: (key: string) => key === 'policy',
      },
      merge: (_: number, part: Uint8Array) => void done.push(`${name} merges ${part}`),
      map: () => map,
      leads: () => name === 'a' && state.leads,
      isAlive: (id: string) => id !== 'c',
      position: () => ({ epoch: 1, seq: seqOf() }),
      logEnd: seqOf,
      hasApplied: () => true,
      awaitPosition: async ({ seq }: { seq: number }) => seq <= seqOf(),
      isOwnStoreAhead: () => name === 'c',
      onEqual: () => void done.push(`${name} is equal`),
      senderTo: (to: string) => ({
        async call({ method, request }: { method: string; request: Buffer }) {
          const result = await ask(name, to, method, request);
          return result.outcome === 'answered'
            ? { kind: 'answered', response: result.response }
            : { kind: 'refused', error: new EngramError('unavailable', 'Refused.') };
        },
      }),
      clock,
      log: { info: () => {}, warn: () => {} },
    };
    comparers.set(node(name), new ReplicaComparer(parts as unknown as ComparerParts));
  }
  const round = async (): Promise<string[]> => {
    clock.advance(5_000);
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    return done.splice(0).sort();
  };
  const outcomeOf = async (...asked: Parameters<typeof ask>) => (await ask(...asked)).outcome;
  return { state, round, outcomeOf, a: comparers.get(node('a'))!, b: comparers.get(node('b'))! };
}

test('a difference that is seen twice is repaired: what only the follower has, and what can change, goes through the log', async () => {
  const { round } = replicas(['both', 'policy', 'tea'], ['both', 'jam']);
  expect(await round()).toEqual([]);
  expect(await round()).toEqual(['a appends jam', 'a appends policy', 'b merges tea']);
});

test.each(['a', 'b'])('provisional writes that wait on %s are not taken for damage', async (name) => {
  const { round, state } = replicas(['both'], ['both', 'jam']);
  state.unsentOn = name;
  expect([await round(), await round()]).toEqual([[], []]);
  state.unsentOn = '';
  expect([await round(), await round()]).toEqual([[], ['a appends jam']]);
});

test('replicas are compared only at the same position', async () => {
  const { round, state } = replicas(['tea'], ['tea']);
  state.followerSeq = 4;
  expect([await round(), await round()]).toEqual([[], []]);
  state.followerSeq = 5;
  expect(await round()).toEqual(['a is equal', 'b is equal']);
});

test('a replica that has moved away hands over its store if that is ahead, and is only done once the primary has it', async () => {
  const { round, state } = replicas([], [], ['1', '2', '3', '4', '5']);
  state.leads = false;
  expect(await round()).toEqual([]);
  state.leads = true;
  expect(await round()).toEqual(['a appends 1,2,3,4', 'a appends 5', 'a is equal', 'b is equal', 'c is equal']);
});

test('records are merged only from the primary, and appended only by it, for a node of the cluster', async () => {
  const { outcomeOf, state } = replicas([], []);
  const part = Buffer.alloc(5);
  expect([await outcomeOf('a', 'b', 'MergeRecords', part), await outcomeOf('c', 'b', 'MergeRecords', part)]).toEqual([
    'answered',
    'failed',
  ]);
  expect([await outcomeOf('c', 'a', 'AppendRecords', part), await outcomeOf('x', 'a', 'AppendRecords', part)]).toEqual([
    'answered',
    'failed',
  ]);
  state.leads = false;
  expect(await outcomeOf('c', 'a', 'AppendRecords', part)).toBe('failed');
});

test('a record is read only by another replica, and from one that has caught up', async () => {
  const { outcomeOf, state } = replicas(['tea'], ['tea']);
  const request = Buffer.from(JSON.stringify({ partition: 0, keys: ['tea'], at: { epoch: 1, seq: 5 } }));
  expect([
    await outcomeOf('a', 'b', 'ReadRecords', request),
    await outcomeOf('c', 'b', 'ReadRecords', request),
  ]).toEqual(['answered', 'failed']);
  state.followerSeq = 4;
  expect(await outcomeOf('a', 'b', 'ReadRecords', request)).toBe('failed');
});

test('a report says what a node leads, and what waits, differs or is equal', async () => {
  const keys = [];
  const { round, state, a, b } = replicas(['tea'], keys);
  expect(a.report()).toEqual({
    rounds: 0,
    bytes: 0,
    equal: 0,
    repaired: 0,
    different: [],
    leading: 1,
    waiting: 1,
    failing: [],
  });
  await round();
  expect(a.report()).toMatchObject({ repaired: 0, different: [{ partition: 0, node: 'b' }] });
  await round();
  expect(a.report()).toMatchObject({ repaired: 1, different: [], waiting: 1 });
  keys.push('tea');
  await round();
  expect(Object.fromEntries(await b.reports(false))).toMatchObject({
    a: { equal: 1, different: [], waiting: 0 },
    b: { leading: 0 },
    c: undefined,
  });
  state.leads = false;
  expect(a.report().leading).toBe(0);
});

test('records that no log has are appended by the primary, whichever node has them', async () => {
  const { round, state, a, b } = replicas([], []);
  await a.append(0, Buffer.from('jam'));
  await b.append(0, Buffer.from('tea'));
  expect([a.canReach(0), b.canReach(0), b.canReach(1)]).toEqual([true, true, false]);
  state.leads = false;
  expect([a.canReach(0), await round()]).toEqual([false, ['a appends jam', 'a appends tea']]);
});
