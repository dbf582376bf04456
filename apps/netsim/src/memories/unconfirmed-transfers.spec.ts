/** Records that go to another replica outside the log must not carry writes that may still vanish. */
import type { MemoryOperations } from '@engram/engine/node';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { answer, formed } from './asking.js';
import type { Machine } from './machine.js';

const space = 'notes' as SpaceId;
const engineOf = ({ process }: Machine) => process!.node!.engine;
const leads = ({ process }: Machine): boolean => process?.node?.replicated?.leads(0) === true;
const storing =
  (id: string, content = `tea of ${id}`, ack: 'local' | 'quorum' = 'quorum') =>
  (node: MemoryOperations) =>
    node.store({ space, id: id as MemoryId, content, tags: [] }, { ack });
const forgetting = (id: string) => (node: MemoryOperations) => node.forget(space, id as MemoryId, { ack: 'quorum' });
/** What a reader finds in the replica of a machine. */
const shown = (machine: Machine): readonly string[] =>
  engineOf(machine)
    .list(space, { limit: 10 })
    .memories.map(({ content }) => content);

async function begin() {
  const { cluster, primary, follower } = await formed();
  const other = cluster.machines.find((machine) => machine !== primary && machine !== follower)!;
  for (const id of ['doomed', 'old', 'secret']) await answer(cluster, primary, storing(id));
  await cluster.run(1_000);
  return { cluster, primary, follower, other };
}

test.each([
  ['has neither a store nor a forget that no quorum has', true],
  ['is followed by the writes that it has left out', false],
])('a snapshot %s', async (_title, primaryDies) => {
  const { cluster, primary: first, follower, other: second } = await begin();
  follower.kill();
  for (const write of [storing('missed'), forgetting('secret')]) await answer<unknown>(cluster, first, write);
  // A purge takes what the follower needs out of the logs, and a restart out of RAM.
  await cluster.run(1_000);
  for (const machine of [first, second]) await cluster.run(20_000, engineOf(machine).purge.request());
  await cluster.run(6_000);
  for (const machine of [first, second]) machine.restart();
  await cluster.run(20_000, () => leads(first) || leads(second));
  await answer(cluster, first, storing('missed'));
  const [primary, other] = leads(first) ? [first, second] : [second, first];
  other.kill();
  for (const write of [storing('new'), storing('old'), forgetting('doomed')])
    primary.process!.request<unknown>(500, write).catch(() => undefined);
  await cluster.run(300);
  follower.restart();
  const hasSnapshot = (): boolean =>
    follower.process?.node?.replicated?.core?.replicationCounters()?.snapshotsReceived === 1;
  expect(await cluster.run(20_000, hasSnapshot, 0)).toBe(true);
  if (primaryDies) primary.kill();
  await cluster.run(3_000);
  const expected = primaryDies ? ['doomed', 'missed', 'old'] : ['missed', 'new', 'old'];
  expect(shown(follower)).toEqual(expected.map((id) => `tea of ${id}`));
});

test.each(['quorum', 'local'] as const)(
  'a damaged record is not repaired with what only a deposed primary got at `%s`',
  async (ack) => {
    const { cluster, primary, follower, other } = await begin();
    const { network } = cluster.world;
    network.partition([[primary.id], [follower.id, other.id]]);
    await answer(cluster, primary, storing('contested', 'lost', ack)).catch(() => undefined);
    await cluster.run(5_000, () => leads(follower) || leads(other));
    await answer(cluster, follower, storing('contested', 'acknowledged'));
    await cluster.run(6_000);
    const successor = [follower, other].find(leads)!;
    const records = successor.tables.records.get(space)!;
    const record = records.get('contested' as MemoryId)!;
    if (record.kind !== 'memory') throw new Error('the memory is not on the disk');
    records.set('contested' as MemoryId, {
      ...record,
      bytes: record.bytes.map((byte, at) => byte ^ Number(at === 12)),
    });
    // The deposed primary is back, but too slow to apply what it has missed. The only intact record is out of reach.
    const witness = successor === follower ? other : follower;
    primary.diskSyncMs = 2_000;
    network.heal();
    network.partition([[primary.id, successor.id], [witness.id]]);
    const read = new Set<string>();
    for (let reads = 0; reads < 10; reads++, await cluster.run(100))
      await answer(cluster, successor, (node) => node.get(space, 'contested' as MemoryId)).then(
        ({ content }) => read.add(content),
        () => undefined,
      );
    network.heal();
    primary.diskSyncMs = 1;
    await cluster.run(20_000);
    read.add((await answer(cluster, successor, (node) => node.get(space, 'contested' as MemoryId))).content);
    expect([...read]).toEqual(['acknowledged']);
  },
);
