import { EngramError, parseSpaceId } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { erasing, type ErasingContext } from '../erasure/absent-writes.js';
import {
  outwaitDoubts,
  readLinearizably,
  unreadablePartitions,
  whyBehind,
  writeLinearizably,
} from './confirmed-reads.js';
import type { OperationsParts } from './request-context.js';

const space = parseSpaceId('notes');
const notFound = (): never => {
  throw new EngramError('memory_not_found', 'There is no such memory.');
};

/** What a node knows about the only partition. `accepted` is the epoch that a majority of the replicas accepts. */
function node(changes: object = {}) {
  const state = {
    epoch: 1 as number | undefined,
    accepted: 1,
    leads: true,
    lacking: 0 as number | undefined,
    doubts: [] as object[],
    isWaiting: false,
    format: 2,
    policy: 'majority',
    nowMs: 0,
    ...changes,
  };
  const cluster = {
    map: () => ({ format: { number: state.format }, policies: { partitionPolicy: state.policy } }),
    leads: () => state.leads,
    entriesLacking: () => state.lacking,
    primaryIn: () => state.epoch,
    checkEpoch: async (_: number, epoch: number) => epoch === state.accepted,
  };
  const parts = {
    router: {
      cluster,
      partitionOf: () => 0,
      nowMs: () => state.nowMs,
      pause: async (ms: number) => void (state.nowMs += ms),
    },
    engine: {
      unconfirmed: { isEmpty: false, doubts: () => state.doubts, doubtsIn: () => state.doubts },
      withoutPrimary: { isWaiting: () => state.isWaiting },
    },
  } as unknown as OperationsParts;
  return { state, parts, read: (read: () => unknown) => readLinearizably(parts, { space }, 100, read) };
}

describe('a linearizable read', () => {
  test('gives its result, or its finding, once a majority has confirmed the primary', async () => {
    expect(await node().read(() => 'tea')).toBe('tea');
    await expect(node().read(notFound)).rejects.toMatchObject({ code: 'memory_not_found' });
  });

  test.each([
    [{ accepted: 2 }, 'unavailable'],
    [{ epoch: undefined }, 'unavailable'],
    [{ doubts: [{ target: {} }] }, 'unavailable'],
    [{ isWaiting: true }, 'unavailable'],
    [{ policy: 'available' }, 'precondition_failed'],
    [{ format: 1 }, 'precondition_failed'],
  ])('gives neither with %j', async (changes, code) => {
    for (const read of [() => 'tea', notFound]) await expect(node(changes).read(read)).rejects.toMatchObject({ code });
  });

  test.each([{ accepted: 2 }, { epoch: 2, accepted: 2 }, { isWaiting: true }])(
    'fails if %j happens while it reads',
    async (changes) => {
      const { state, read } = node();
      await expect(read(() => Object.assign(state, changes))).rejects.toMatchObject({ code: 'unavailable' });
    },
  );
});

test('the refusal of a linearizable write needs the same confirmation', async () => {
  await expect(writeLinearizably(node({ accepted: 2 }).parts, { space }, notFound)).rejects.toMatchObject({
    code: 'unavailable',
  });
});

test('a follower is behind unless it has heard that it lacks nothing', () => {
  const isBehind = (lacking: number | undefined) => whyBehind(node({ leads: false, lacking }).parts, 0) !== undefined;
  expect([0, 1, undefined].map(isBehind)).toEqual([false, true, true]);
});

test('writes in doubt make a read partial if they are hidden, and impossible if they are not or the client made one', async () => {
  const [hidden, shown] = [{ doubts: [{ target: {} }] }, { doubts: [{}] }];
  expect(await outwaitDoubts(node().parts, { space }, 100)).toBe(true);
  expect(await outwaitDoubts(node(hidden).parts, { space }, 100)).toBe(false);
  await expect(outwaitDoubts(node(shown).parts, { space }, 100)).rejects.toMatchObject({ code: 'unavailable' });
  const unreadable = (changes: object, mustKnow: boolean) =>
    unreadablePartitions(node({ ...changes, leads: false }).parts, [0], () => mustKnow, 100);
  expect([await unreadable(hidden, false), await unreadable(hidden, true), await unreadable(shown, false)]).toEqual([
    [],
    [0],
    [0],
  ]);
});

test.each([
  [{}, ['away'], 'memory_not_found'],
  [{ ack: 'local' }, [], 'memory_not_found'],
  [{ ack: 'local' }, ['away'], 'unavailable'],
  [{ ack: 'replica' }, ['away'], 'unavailable'],
  [{ partitionPolicy: 'available' }, ['away'], 'unavailable'],
])(
  'forgetting an unknown id under the policy %j, with the missing nodes %j, fails with %s',
  async (policy, missing, code) => {
    const map = () => ({ table: [], policies: { ack: 'quorum', partitionPolicy: 'majority' } });
    const context = {
      isOfClient: true,
      budgetMs: () => 1_000,
      space: () => ({ policy }),
      parts: { collect: async () => missing, router: { cluster: { map }, partitionOf: () => 0 } },
    } as unknown as ErasingContext;
    await expect(erasing(context, space, async () => notFound())).rejects.toMatchObject({ code });
  },
);

test('a forget that finds nothing reckons with missing nodes if the policy cannot be read, and stays indeterminate', async () => {
  const map = () => ({ table: [], policies: { ack: 'quorum', partitionPolicy: 'majority' } });
  const context = {
    isOfClient: true,
    budgetMs: () => 1_000,
    space: () => Promise.reject(new EngramError('unavailable', 'No primary.')),
    parts: { collect: async () => ['away'], router: { cluster: { map }, partitionOf: () => 0 } },
  } as unknown as ErasingContext;
  const details = { indeterminate: true };
  const erase = () => Promise.reject(new EngramError('memory_not_found', 'There is no such memory.', { details }));
  await expect(erasing(context, space, erase)).rejects.toMatchObject({ code: 'unavailable', details });
});
