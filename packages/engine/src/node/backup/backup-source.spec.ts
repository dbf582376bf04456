import { ManualClock, parseMemoryId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { describe, expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import { BackupSource } from './backup-source.js';
import { decodeLogChunk, operationsOfChunk } from './log-chunk.js';

async function backingUp() {
  const node = await engineWithReplicas();
  await node.store('before');
  node.engine.backup.begin('backup', { by: 'one' });
  const scanToEnd = async () => {
    const operations: Operation[] = [];
    for (;;) {
      const next = node.engine.backup.nextPart('backup');
      node.clock.advance(0);
      const { chunk, isEnd, lost } = await next;
      if (chunk) operations.push(...operationsOfChunk(chunk));
      if (isEnd) return { operations, lost };
    }
  };
  return Object.assign(node, { backup: node.engine.backup, scanToEnd });
}

test('the log is kept for the backup or archive that needs most of it, until it ends', async () => {
  const { backup, store } = await backingUp();
  await store('during');
  backup.begin('backup', { by: 'one' });
  backup.begin('archive', { by: 'one', isArchive: true });
  expect(backup.retainFrom).toBe(2);
  backup.end('backup');
  expect(backup.retainFrom).toBe(3);
});

test('a cut holds back every acknowledgement, and says if it could not for long enough', async () => {
  const { backup, store, replicas, engine, clock } = await backingUp();
  expect(backup.cut('backup', 500).positions).toEqual([[0, 1, 1]]);
  let acknowledged = 0;
  const writes = [store('during'), engine.erasure.forgetMatching(notes, { tag: 'none', confirm: true })].map((write) =>
    write.then(() => acknowledged++),
  );
  await expect.poll(() => replicas.calls.length, { interval: 1 }).toBe(3);
  await new Promise(setImmediate);
  expect([acknowledged, backup.release('backup')]).toEqual([0, true]);
  await Promise.all(writes);
  backup.cut('backup', 500);
  clock.advance(501);
  expect(backup.release('backup')).toBe(false);
});

test('only a primary is read, and a partition that it loses meanwhile is read again', async () => {
  const { backup, replicas, scanToEnd } = await backingUp();
  expect(backup.scan('backup', [0], 1_000)).toEqual([[0, 1, 1]]);
  replicas.isPrimary = false;
  expect((await scanToEnd()).lost).toEqual([0]);
  expect([backup.scan('backup', [0], 1_000), backup.cut('backup', 500).positions]).toEqual([[], []]);
  backup.release('backup');
});

test('the state of a backup has the deletions of spaces', async () => {
  const { backup, engine, scanToEnd } = await backingUp();
  await engine.erasure.deleteSpace(notes);
  backup.scan('backup', [0], 1_000);
  expect((await scanToEnd()).operations).toContainEqual(
    expect.objectContaining({ kind: 'delete-space', space: notes }),
  );
});

test('the log of a backup has the entries after its state, up to its cut', async () => {
  const { backup, store, clock } = await backingUp();
  for (const id of ['two', 'three', 'four']) await store(id);
  const read = backup.readLog(
    'backup',
    1,
    [{ partition: 0, after: { epoch: 1, seq: 1 }, until: { epoch: 1, seq: 3 } }],
    10_000,
  );
  clock.advance(0);
  expect(decodeLogChunk((await read).chunk!).map(({ seq }) => seq)).toEqual([2, 3]);
});

describe('restored operations', () => {
  const forget = (id: string, atMs = 1): Operation => ({ kind: 'forget', space: notes, id: parseMemoryId(id), atMs });

  test('are written at quorum, and begin no deletion', async () => {
    const { backup, replicas } = await backingUp();
    const intent = { kind: 'forget', space: notes, id: ':deleting:1', atMs: -5 } as Operation;
    await backup.restore([forget('before'), intent]);
    expect(replicas.calls.at(-1)).toBe('forget,forget at quorum');
  });

  test('are refused by a provisional primary, and in a format that may not be written yet', async () => {
    const { backup, replicas } = await backingUp();
    replicas.format = 1;
    await expect(backup.restore([{ ...forget('before'), generation: 1 }])).rejects.toMatchObject({
      code: 'precondition_failed',
    });
    replicas.isProvisional = true;
    await expect(backup.restore([forget('before')])).rejects.toMatchObject({ code: 'unavailable' });
  });
});

test('a backup that was idle for too long keeps no log and cannot go on, and each request renews it', async () => {
  const { backup, clock } = await backingUp();
  for (let requests = 0; requests < 2; requests++) {
    clock.advance(70_000);
    backup.scan('backup', [0], 1_000);
  }
  clock.advance(120_001);
  expect(() => backup.cut('backup', 500)).toThrow('takes no part');
  expect(backup.retainFrom).toBeUndefined();
});

test('a part of the log whose response was lost is the same when it is asked for again', async () => {
  const { backup, store, clock } = await backingUp();
  for (const id of ['two', 'three']) await store(id);
  const wanted = [{ partition: 0, after: { epoch: 1, seq: 0 }, until: { epoch: 1, seq: 3 } }];
  const parts: number[][] = [];
  for (const from of [1, 2, 2, 3]) {
    const read = backup.readLog('backup', from, wanted, 1);
    clock.advance(0);
    const { chunk, next } = await read;
    parts.push([decodeLogChunk(chunk!)[0]!.seq, next]);
  }
  expect(parts).toEqual([
    [1, 2],
    [2, 3],
    [2, 3],
    [3, 4],
  ]);
});

describe('a scan', () => {
  const memory = {
    space: notes,
    id: parseMemoryId('tea'),
    content: 'tea',
    tags: [],
    confidence: 1,
    whenMs: 0,
    storedAtMs: 0,
  };

  /** Has read one part, which lacks the damaged memory. */
  async function scanning() {
    const [state, clock] = [{ epoch: 1, damaged: [memory] }, new ManualClock()];
    const store = {
      spaces: () => [{ space: notes }],
      snapshotParts: () => [[]].values(),
      integrity: { damaged: () => state.damaged },
      lookup: () => ({ kind: state.damaged.length > 0 ? 'damaged' : 'memory' }),
      conflict: () => undefined,
      read: () => [{ kind: 'store', memory }],
    };
    const backup = new BackupSource({
      store,
      clock,
      damage: { store, repair: async () => {} },
      log: { status: () => ({ firstLsn: 1, nextLsn: 2 }) },
      partitionOf: () => 0,
      leads: () => true,
      position: () => ({ epoch: state.epoch, seq: 1 }),
    } as never);
    const next = () => {
      const part = backup.nextPart('backup');
      clock.advance(0);
      return part;
    };
    backup.begin('backup', { by: 'one' });
    backup.scan('backup', [0], 1_000);
    await next();
    return { state, next };
  }

  test('adds a damaged memory that was repaired after its part was read', async () => {
    const { state, next } = await scanning();
    state.damaged = [];
    expect(operationsOfChunk((await next()).chunk!)).toMatchObject([{ memory }]);
    expect(await next()).toMatchObject({ isEnd: true, lost: [] });
  });

  test('does not end without a memory that stays damaged', async () => {
    const { next } = await scanning();
    await expect(next()).rejects.toThrow('is damaged');
  });

  test('reports a partition that its node has lost and leads again', async () => {
    const { state, next } = await scanning();
    Object.assign(state, { epoch: 3, damaged: [] });
    await next();
    expect((await next()).lost).toEqual([0]);
  });
});

test.each([false, true])('a backup may hold 8 GiB beyond what the log retains anyway (archive: %s)', (isArchive) => {
  const status = { firstLsn: 1, nextLsn: 2, bytes: 18 * 2 ** 30 };
  const backup = new BackupSource({
    clock: new ManualClock(),
    gate: { release: () => true },
    log: { status: () => status },
    retainBytes: 10 * 2 ** 30,
  } as never);
  backup.begin('backup', { by: 'one', isArchive });
  expect(backup.retainFrom).toBe(2);
  status.bytes += 1;
  expect(backup.retainFrom).toBeUndefined();
});

test.each([
  ['a new node', 1, undefined, 0, false],
  ['a node that has just restarted', 9, undefined, 3_000_000, true],
  ['a node that restarted long ago', 9, undefined, 4_000_000, false],
  ['a node in a backup', 1, false, 0, true],
  ['a node after a backup', 1, false, 4_000_000, false],
  ['a node whose archive has stalled', 1, true, 4_000_000, true],
])('%s knows whether its applied log may be read', (_, nextLsn, isArchive, laterMs, expected) => {
  const clock = new ManualClock();
  const log = { status: () => ({ firstLsn: 1, nextLsn, bytes: 0 }) };
  const backup = new BackupSource({ clock, gate: { release: () => true }, log } as never);
  if (isArchive !== undefined) backup.begin('backup', { by: 'one', isArchive });
  clock.advance(laterMs);
  expect(backup.mayReadBack).toBe(expected);
});

test.each([
  ['backup', 1, false],
  ['archive', 4, true],
])(
  'a further %s beside %i is refused, unless it replaces one of its node or they have expired',
  (kind, most, isArchive) => {
    const clock = new ManualClock();
    const log = { status: () => ({ firstLsn: 1, nextLsn: 2, bytes: 0 }) };
    const backup = new BackupSource({ clock, gate: { release: () => true }, log } as never);
    backup.begin('other-kind', { by: 'other', isArchive: !isArchive });
    for (let at = 0; at < most; at++) backup.begin(`b${at}`, { by: `n${at}`, isArchive });
    const further = () => backup.begin('further', { by: 'late', isArchive });
    expect(further).toThrow(
      expect.objectContaining({ code: 'precondition_failed', message: `Another ${kind} is being made: b0.` }),
    );
    for (const name of ['b0', 'successor']) expect(backup.begin(name, { by: 'n0', isArchive })).toBe(2);
    clock.advance(120_001);
    expect(further()).toBe(2);
  },
);

// The log is a stand-in that counts its open readers.
test.each(['ends', 'begins again', 'repeats its request'])(
  'a backup that %s during a read of the log leaves no file open',
  async (event) => {
    const clock = new ManualClock();
    let open = 0;
    function* read() {
      open++;
      if (event === 'ends') backup.end('backup');
      if (event === 'begins again') backup.begin('backup', { by: 'one' });
      try {
        for (let lsn = 1; ; lsn++) yield { lsn, entry: { partition: 0 } };
      } finally {
        open--;
      }
    }
    const log = { status: () => ({ firstLsn: 1, nextLsn: 3 }), read: () => ({ [Symbol.asyncIterator]: read }) };
    const backup = new BackupSource({ clock, log, gate: { release() {} } } as never);
    backup.begin('backup', { by: 'one' });
    const reads = Array.from({ length: event === 'repeats its request' ? 2 : 1 }, () =>
      backup.readLog('backup', 1, [], 1),
    );
    clock.advance(0);
    for (const part of await Promise.all(reads)) expect(part.isEnd).toBe(false);
    backup.end('backup');
    expect(open).toBe(0);
  },
);
