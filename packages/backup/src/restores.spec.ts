import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeChunk, operationsOfChunk } from '@engram/engine/internal/node';
import { restoreRecordNames } from '@engram/engine/internal/open-node';
import { EngramError, ManualClock } from '@engram/kernel';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { forgetOf, idAt } from '../test/backup-fixtures.js';
import { NodesOfCluster } from './backup-nodes.js';
import { frameOf } from './frames.js';
import { RestoreFence } from './restore-fence.js';
import { agreedRecord, recordOfNode, type RestoreState } from './restore-record.js';
import { Restores } from './restores.js';

const [id, otherId] = [idAt(10), idAt(20)];
const empty = () => ({ spaces: [], missing: [] });
const frames = frameOf(encodeChunk([forgetOf('one'), forgetOf('other', 'elsewhere'), forgetOf('two')]));

/** A cluster of one node. Its own map follows the agreed one only when that is read. */
function cluster() {
  const state = {
    agreed: undefined as string | undefined,
    known: undefined as string | undefined,
    deleted: undefined as string | undefined,
    failing: -1,
  };
  const driver = {
    map: () => ({ values: { [restoreRecordNames.value]: state.known } }),
    async execute(command: { kind: string; expected?: string; value?: string }) {
      if (command.kind === 'read-map') state.known = state.agreed;
      else if (command.expected === state.agreed) state.agreed = command.value;
      else throw new EngramError('precondition_failed', 'the value has changed');
    },
  } as never;
  const written: string[] = [];
  const nodes = {
    chunkBytes: 1,
    reachable: () => ['one'],
    primaryOf: () => 'one',
    async ask(
      _node: string,
      what: string,
      request: { partition: number; partsDone: number },
      more?: { chunk: Uint8Array },
    ) {
      if (what === 'RestoreDeletedSpace') return { space: state.deleted };
      await new Promise(setImmediate);
      if (request.partition === state.failing) throw new Error('no quorum');
      for (const operation of operationsOfChunk(more!.chunk))
        written.push(`${request.partition} ${request.partsDone} ${(operation as { id: string }).id}`);
      return {};
    },
  } as never;
  const restores = new Restores({
    nodes,
    record: agreedRecord(driver),
    partitionOf: (space) => (space === 'notes' ? 0 : 1),
  });
  return { state, nodes, restores, written, fence: new RestoreFence(driver) };
}

describe('a restore does not begin', () => {
  test.each([{ memories: 1 }, { forgotten: 1 }, { policy: { ttlMs: 1_000 } }])('over a space with %j', async (data) => {
    const spaces = [{ space: 'notes', memories: 0, forgotten: 0, policy: {}, ...data }] as never;
    await expect(cluster().restores.begin(id, undefined, () => ({ spaces, missing: [] }))).rejects.toThrow(
      'data already',
    );
  });

  test('while a partition cannot be read, or after a space was deleted', async () => {
    const { restores, state } = cluster();
    await expect(
      restores.begin(id, undefined, () => ({ spaces: [], missing: [{ partitions: [0], reason: 'down' }] })),
    ).rejects.toThrow('may have data');
    state.deleted = 'notes';
    await expect(restores.begin(id, undefined, empty)).rejects.toThrow('were deleted');
  });

  test('beside one of another backup or moment', async () => {
    const { restores } = cluster();
    const outcomes = await Promise.allSettled([id, otherId].map((backup) => restores.begin(backup, undefined, empty)));
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
    await expect(restores.begin(otherId, undefined, empty)).rejects.toThrow('not finished');
    await expect(restores.begin(id, 'later', empty)).rejects.toThrow('not finished');
  });

  test('beside a mistyped one, until the request in the hint has ended that', async () => {
    const { restores } = cluster();
    await restores.begin(otherId, undefined, empty);
    const { hint } = await restores.begin(id, undefined, empty).catch((error) => error);
    const body = JSON.parse(/POST \/api\/v1\/cluster\/restore and the body (.*)/.exec(hint)[1]);
    await restores.advance(body.snapshot_id, body.parts_done, body.done);
    expect(await restores.begin(id, undefined, empty)).toMatchObject({ backup: id });

    await restores.advance(id, 1, false);
    const written = await restores.begin(otherId, undefined, empty).catch((error) => error);
    expect(written.hint).toMatch(/finish it\. For another backup, start all nodes with empty data directories\.$/);
  });
});

test('operations are written in the order of their partition, with the part, and a failure of any is reported', async () => {
  const { restores, written, state } = cluster();
  await restores.begin(id, undefined, empty);
  for (const partsDone of [2, 1]) await restores.advance(id, partsDone, false);
  await restores.apply(id, frames);
  expect(written).toEqual(['0 2 one', '1 2 other', '0 2 two']);
  state.failing = 1;
  await expect(restores.apply(id, frames)).rejects.toThrow('no quorum');
});

test.each([false, true])(
  'a repeated report of progress may overlap the first one; the last report: %s',
  async (isDone) => {
    const { restores } = cluster();
    await restores.begin(id, undefined, empty);
    const state = { backup: id, partsDone: 1, isDone };
    expect(await Promise.all([1, 1].map((parts) => restores.advance(id, parts, isDone)))).toEqual([state, state]);
  },
);

test('operations are taken only while the restore of their backup runs', async () => {
  const { restores } = cluster();
  await expect(restores.apply(id, frames)).rejects.toThrow('No restore');
  await restores.begin(id, undefined, empty);
  await expect(restores.apply(otherId, frames)).rejects.toThrow('No restore');
  await restores.advance(id, 1, true);
  await expect(restores.apply(id, frames)).rejects.toThrow('No restore');
});

test.each([
  [undefined, false],
  [{ partsDone: 2, isDone: false }, true],
  [{ partsDone: 3, isDone: false }, false],
  [{ partsDone: 2, isDone: true }, false],
])('a primary whose cluster has the restore %j takes operations that follow two parts: %s', async (restore, takes) => {
  const { fence, state } = cluster();
  state.agreed = restore && JSON.stringify({ backup: id, ...restore } satisfies RestoreState);
  expect(
    await fence.check(2).then(
      () => true,
      () => false,
    ),
  ).toBe(takes);
});

test('a restore does not begin while a node cannot say whether it has deleted a space', async () => {
  const { restores, nodes } = cluster();
  vi.spyOn(nodes, 'ask').mockRejectedValue(new EngramError('unavailable', 'no answer'));
  await expect(restores.begin(id, undefined, empty)).rejects.toThrow('no answer');
});

test('a restore to a moment is continued only to that moment', async () => {
  const { restores } = cluster();
  await restores.begin(id, 'noon', empty);
  await restores.advance(id, 1, false);
  await expect(restores.begin(id, undefined, empty)).rejects.toThrow('not finished');
  expect(await restores.begin(id, 'noon', empty)).toMatchObject({ partsDone: 1 });
});

test('a single node learns of a restore once it is recorded, and no other replaces it', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-restore-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const learned: unknown[] = [];
  const record = recordOfNode(directory, undefined, async () => void learned.push(await record.read()));
  const begun = { backup: id, partsDone: 0, isDone: false };
  await Promise.all([
    record.change(undefined, begun),
    expect(record.change(undefined, { ...begun, backup: otherId })).rejects.toThrow('Another restore'),
  ]);
  expect(learned).toEqual([begun]);
});

describe('a node of a cluster', () => {
  /** It leads partition 0, has restored two parts, and fails to write. */
  function ask(method: string, request: object) {
    const values = { [restoreRecordNames.value]: JSON.stringify({ backup: id, partsDone: 2, isDone: false }) };
    const driver = { map: () => ({ version: 7, values }), leads: (partition: number) => partition === 0, links: {} };
    const backup = { restore: () => Promise.reject(new Error('no quorum')), cut: () => ({}), release: () => false };
    const nodes = new NodesOfCluster(
      { nodeId: 'one', backup } as never,
      { partitions: 2, messageBytesMax: 4_096 },
      { driver: driver as never, clock: new ManualClock() },
    );
    return nodes.ask(nodes.self, method as never, request as never, { chunk: encodeChunk([forgetOf('one')]) });
  }

  test('restores only the present part of its own partitions, and answers after the write', async () => {
    await expect(ask('RestoreOperations', { partition: 0, partsDone: 1 })).rejects.toThrow('not of the part');
    await expect(ask('RestoreOperations', { partition: 1, partsDone: 2 })).rejects.toThrow('takes no writes');
    await expect(ask('RestoreOperations', { partition: 0, partsDone: 2 })).rejects.toThrow('no quorum');
  });

  test('names its map at both ends of a cut, and says whether the cut held', async () => {
    expect([await ask('BackupCut', {}), await ask('BackupRelease', {})]).toEqual([
      { map: 7 },
      { map: 7, isWhole: false },
    ]);
  });
});
