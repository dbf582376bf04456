import type { MemoryId, SpaceId } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { openMemoryStore, type Memory, type Operation } from '@engram/memory';
import { simulatedDatabase, SimulatedTables } from '@engram/memory/testing';
import type { ReplicaProgress } from '@engram/replication/core';
import { expect, onTestFinished, test } from 'vitest';
import { ConfirmedSnapshot } from './confirmed-snapshot.js';
import { UnconfirmedWrites } from './unconfirmed-writes.js';

const space = 'notes' as SpaceId;
const memory = (id: string, content = id): Memory => ({
  space,
  id: id as MemoryId,
  content,
  tags: [],
  confidence: 1,
  whenMs: 0,
  storedAtMs: 0,
});
const storing = (id: string, generation = 0): Operation => ({
  kind: 'store',
  memory: memory(id),
  ...(generation > 0 && { generation }),
});
const forgetting = (id: string, atMs: number): Operation => ({ kind: 'forget', space, id: id as MemoryId, atMs });
const deleting = (generation: number): Operation => ({ kind: 'delete-space', space, generation, atMs: 5 });
const keeping = (ttlMs: number): Operation => ({ kind: 'set-space-policy', space, policy: { ttlMs } });
const noPolicy: Operation = { kind: 'set-space-policy', space, policy: {} };

interface Options {
  readonly isRestarted?: boolean;
  readonly bytesMax?: number;
  /** Where the log has the unconfirmed entries, if they have diverged. */
  readonly divergedTo?: number;
}

/** A snapshot at the last confirmed entry. */
async function snapshotOf(confirmed: Operation[], unconfirmed: Operation[], options: Options = {}) {
  const { isRestarted = false, bytesMax, divergedTo } = options;
  const database = simulatedDatabase(new SimulatedTables(), { clock: systemClock });
  const store = await openMemoryStore({ directory: 'none', database });
  onTestFinished(() => store.close());
  const entries = [...confirmed, ...unconfirmed].map((operation, at) => ({
    operation,
    lsn: at + 1,
    seq: at + 1,
    epoch: 1,
    partition: 0,
    hlc: 0n,
  }));
  const quorum = confirmed.length;
  const progress: ReplicaProgress = {
    position: { epoch: 1, seq: entries.length },
    primaryIn: 1,
    reached: { replica: quorum, quorum, all: quorum },
    hasDiverged: divergedTo !== undefined,
    has: ({ seq }) => divergedTo === undefined || seq <= quorum,
    seqOf: ({ seq }) => divergedTo ?? seq,
  };
  const writes = new UnconfirmedWrites({
    held: store.held!,
    policyOf: () => store.space(space)?.policy,
    generationOf: () => store.generationOf!(space),
    partitionOf: () => 0,
    progress: () => progress,
    ...(bytesMax !== undefined && { bytesMax }),
  });
  if (isRestarted) store.apply(entries);
  for (const entry of entries)
    if (!isRestarted) writes.applying([entry], () => store.apply([entry]));
    else if (entry.seq > quorum) writes.restore(entry);
  return new ConfirmedSnapshot(store, writes.pendingIn(0), quorum).read([space], '', Infinity).operations;
}

const before = [keeping(1_000), storing('doomed'), storing('kept'), forgetting('gone', 1)];
const after = [storing('new'), forgetting('doomed', 2), forgetting('gone', 2), storing('gone'), keeping(1)];

test('a snapshot has the state before the unconfirmed entries', async () => {
  expect(await snapshotOf(before, after)).toEqual(await snapshotOf(before, []));
});

test.each<[string, Options]>([
  ['a restart', { isRestarted: true }],
  ['too many unconfirmed entries', { bytesMax: 0 }],
])('where that state is lost after %s, it has neither, but keeps earlier tombstones', async (_why, options) => {
  expect(await snapshotOf(before, after, options)).toEqual([noPolicy, forgetting('gone', 1), storing('kept')]);
});

test('diverged entries are left out, unless the log has them again at or before the position', async () => {
  const diverged = [storing('new'), forgetting('doomed', 2)];
  expect(await snapshotOf(before, diverged, { divergedTo: Infinity })).toEqual(await snapshotOf(before, []));
  expect(await snapshotOf(before, diverged, { divergedTo: 4 })).toEqual(await snapshotOf([...before, ...diverged], []));
});

test.each([false, true])('only confirmed deletions are in a snapshot (after a restart: %s)', async (isRestarted) => {
  const taken = (confirmed: Operation[], unconfirmed: Operation[]) =>
    snapshotOf(confirmed, unconfirmed, { isRestarted });
  expect(await taken(before, [deleting(1), storing('new', 1)])).toEqual([]);
  expect(await taken([deleting(1)], [deleting(2)])).toEqual([{ ...deleting(1), atMs: 0 }]);
  const usedAgain = [deleting(1), storing('kept', 1)];
  expect(await taken(usedAgain, [deleting(1), storing('new', 1)])).toEqual(await taken(usedAgain, []));
});

test('a conflict has only its confirmed memories', async () => {
  const losing = (content: string): Operation => ({
    kind: 'conflict',
    memory: memory('id'),
    others: [memory('id', content)],
  });
  for (const confirmed of [[storing('id')], [storing('id'), losing('first')]])
    expect(await snapshotOf(confirmed, [losing('second')])).toEqual(await snapshotOf(confirmed, []));
});
