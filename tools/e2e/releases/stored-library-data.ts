/** Has a release write the files of `openLog`, of a shared map in its format 2, and of a library node. */
import { cpSync, renameSync, rmSync } from 'node:fs';
import type * as Cluster from '@engram/cluster';
import type * as Conflict from '@engram/conflict';
import type * as Gossip from '@engram/gossip';
import type * as Replication from '@engram/replication';

/** Copies the files of an open store, which are then what a crash would leave. */
async function asAfterCrash(directory: string, close: () => Promise<void>): Promise<void> {
  const copy = `${directory}.copy`;
  cpSync(directory, copy, { recursive: true });
  await close();
  rmSync(directory, { recursive: true });
  renameSync(copy, directory);
}

/** @returns the cursor, and the entries behind it in hex */
export async function writeDurableLog({ openLog }: typeof Replication, directory: string): Promise<object> {
  const log = await openLog({ directory });
  await log.trim(await log.append('trimmed'));
  const cursor = await log.append('read');
  await log.saveCursor('mailer', cursor);
  const entries = ['c10100', '', '00ff', 'ab'.repeat(5_000)];
  for (const hex of entries) await log.append(Buffer.from(hex, 'hex'));
  await asAfterCrash(directory, () => log.close());
  return { cursor, entries };
}

/** @returns the members of each set */
export async function writeMapOfSets(
  { openSharedMap }: typeof Gossip,
  { ObservedSet }: typeof Conflict,
  directory: string,
): Promise<object> {
  const options = { directory, saveDeltas: true, collectDeletes: true };
  const map = await openSharedMap<Conflict.ObservedSet<string>>(ObservedSet, options);
  const add = (key: string, user: string, deadline?: { ttlMs: number }): void =>
    void map.update(key, (users) => users.add(map.actorFor(key), user), deadline);
  for (let user = 0; user < 100; user++) {
    add('large', `user-${user}`);
    await map.saved();
  }
  add('deleted', 'ann');
  map.delete('deleted');
  add('expired', 'bob', { ttlMs: 1 });
  await map.saved();
  const large = [...map.get('large')!.value].sort();
  await asAfterCrash(directory, () => map.close());
  return { large };
}

/** Starts the recorded node, whose state is the set of its payloads in hex. */
export async function startLibraryNode(
  startClusterNode: typeof Cluster.startClusterNode,
  dataDirectory: string,
): Promise<{ node: Cluster.ClusterNodeHandle; payloads: () => string[] }> {
  const partitions = new Map<string, number>();
  const add = (bytes: Uint8Array, partition: number): void =>
    void partitions.set(Buffer.from(bytes).toString('hex'), partition);
  const node = await startClusterNode(
    { id: 'service', dataDirectory, listen: '127.0.0.1:0' },
    {
      apply: (entries) => entries.forEach(({ payload, partition }) => add(payload, partition)),
      snapshot: ({ partition }) =>
        [...partitions].flatMap(([hex, of]) => (of === partition ? [Buffer.from(hex, 'hex')] : [])),
      merge: (part, { partition }) => add(part, partition),
    },
  );
  await node.ready();
  return { node, payloads: () => [...partitions.keys()].sort() };
}

/** Some entries end up in checkpoints, and others only in the log. */
export async function writeLibraryNode({ startClusterNode }: typeof Cluster, directory: string): Promise<object> {
  const first = await startLibraryNode(startClusterNode, directory);
  for (let at = 0; at < 20; at++) await first.node.append(`key-${at}`, Uint8Array.of(at, 0xc1));
  const rate = await first.node.value<number>('rate').change(() => 7);
  await first.node.close();
  const { node, payloads } = await startLibraryNode(startClusterNode, directory);
  const token = await node.lock('job', (turn) => turn.token);
  for (const byte of [0x00, 0xc0, 0xc2, 0xff]) await node.append('late', Uint8Array.of(byte, 1, 0));
  await asAfterCrash(directory, () => node.close());
  return { payloads: payloads(), rate, token };
}
