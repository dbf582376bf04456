import { SingleNodeFormat } from '@engram/cluster/internal/membership';
import { parseMemoryId, parseNodeId, parseSpaceId, Random } from '@engram/kernel';
import { openMemoryStore } from '@engram/memory';
import { openWriteAheadLog } from '@engram/replication';
import { expect, onTestFinished, test } from 'vitest';
import { Engine } from './engine.js';
import { LocalCommitLog } from './local-commit-log.js';
import { SpacePartitions } from './space-partitions.js';
import { simulatedDisk } from '../../../test/simulated-disk.js';

const space = parseSpaceId('notes');
const after02 = ['versionTombstones', 'withDimension'];
const after01 = [
  ...after02,
  'deletedSpaces',
  'generationOf',
  'held',
  'indexes',
  'integrity',
  'patternBasis',
  'purge',
  'recallConcurrently',
  'spaceDirectory',
];

/** An engine with two memories, over a program's own store that forwards only the members that it knows. */
async function engineWithout(members: readonly PropertyKey[]): Promise<Engine> {
  const { dataDirectory, directory, wal, memory } = simulatedDisk();
  const [nodeId, random, partitions] = [parseNodeId('one'), Random.fromSeed('store'), new SpacePartitions(4)];
  const inner = await openMemoryStore({
    ...memory,
    directory: directory.storePath,
    partitionOf: (name) => partitions.of(name),
  });
  const store = new Proxy(inner, {
    get(_, name) {
      const member = members.includes(name) ? undefined : Reflect.get(inner, name);
      return typeof member === 'function' ? member.bind(inner) : member;
    },
  });
  const log = await openWriteAheadLog({ ...wal, directory: directory.walPath });
  const options = { dataDirectory, wal, nodeId, version: 'test', random, wallClockMs: Date.now };
  const engine = new Engine(options, directory, log, store, partitions);
  await engine.openCommitLog(
    async (parts) => new LocalCommitLog(parts, await SingleNodeFormat.open(directory, true, wal.fileSystem)),
  );
  onTestFinished(() => engine.close());
  for (const id of ['ferry', 'train'])
    await engine.store({ space, id: parseMemoryId(id), content: `the ${id} is late`, tags: [id] });
  return engine;
}

test.each([
  ['0.1.0', after01],
  ['0.2.0', after02],
])('an engine stores, recalls and forgets with a store of release %s', async (_, members) => {
  const engine = await engineWithout(members);
  expect(engine.get(space, parseMemoryId('ferry')).content).toBe('the ferry is late');
  const { memories } = await engine.recall({ spaces: '*', cue: { text: 'train' }, limit: 1 });
  expect(memories.map(({ memory }) => memory.id)).toEqual(['train']);
  await engine.erasure.forgetMatching(space, { tag: 'train', confirm: true });
  expect(engine.list(space, { limit: 10 }).memories.map(({ id }) => id)).toEqual(['ferry']);
  expect(engine.spaceDirectory.totals).toMatchObject({ spaces: 2, memories: 1 });
});

test('a deletion of a space is refused if the store cannot record it', async () => {
  const engine = await engineWithout(after01);
  await expect(engine.erasure.deleteSpace(space)).rejects.toThrow('has the member deletedSpaces');
  expect(engine.spaceDirectory.memoriesOf(space)).toBe(2);
});
