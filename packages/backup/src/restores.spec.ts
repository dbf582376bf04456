import { encodeChunk, operationsOfChunk } from '@engram/engine/node';
import { restoreRecordNames } from '@engram/engine/internal/open-node';
import { describe, expect, test } from 'vitest';
import { forgetOf, idAt } from '../test/backup-fixtures.js';
import { frameOf } from './frames.js';
import { RestoreFence } from './restore-fence.js';
import { agreedRecord, type RestoreState } from './restore-record.js';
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
      else throw new Error('the value has changed');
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
  return { state, restores, written, fence: new RestoreFence(driver) };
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
