import { crc32 } from 'node:zlib';
import { hlcOf, instant, parseClusterId, parseNodeId, plusMs, Random, wake, type NodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import * as core from './index.js';
import {
  counts,
  decodeMessage,
  emptyStart,
  encodeMessage,
  holdersOf,
  isMajority,
  Lineage,
  lsn,
  reachedSeq,
  ReplicationCore,
  tableComplaint,
  type LegacyReplicationEffect,
  type LoggedEntry,
  type PartitionEntry,
  type ReplicationEvent,
} from './index.js';

const [ann, bob] = [parseNodeId('ann'), parseNodeId('bob')];
const holder = (node: NodeId) => ({ node, storage: `disk-${node}` });
const entryOf = (epoch: number, ...nodes: NodeId[]): PartitionEntry => ({
  partition: 7,
  epoch,
  primary: nodes[0]!,
  copies: nodes.map(holder),
});

/** Two nodes in memory, with a driver that knows only the deprecated kinds. */
function twoNodes() {
  const nodeOf = (nodeId: NodeId) => {
    const identity = { clusterId: parseClusterId('tea'), nodeId, storageId: `disk-${nodeId}` };
    const replication = new ReplicationCore(identity, Random.fromSeed(nodeId), crc32, emptyStart);
    return { replication, log: [] as LoggedEntry[], effects: [] as LegacyReplicationEffect[] };
  };
  const nodes = { [ann]: nodeOf(ann), [bob]: nodeOf(bob) };
  const queue: [NodeId, ReplicationEvent | typeof wake][] = [];
  let now = instant(0);
  let stream = 0;
  const perform = (id: NodeId, effect: LegacyReplicationEffect): void => {
    const [{ log, effects }, other] = [nodes[id]!, id === ann ? bob : ann];
    effects.push(effect);
    if (effect.kind === 'append-log') {
      queue.push([id, { kind: 'appended', id: effect.id, first: lsn(log.length + 1) }]);
      for (const entry of effect.entries) log.push({ lsn: lsn(log.length + 1), entry });
    } else if (effect.kind === 'persist') queue.push([id, { kind: 'persisted', id: effect.id }]);
    else if (effect.kind === 'read-log') {
      const entries = log.slice(effect.from - 1);
      queue.push([id, { kind: 'log-read', id: effect.id, entries, next: lsn(log.length + 1), end: true }]);
    } else if (effect.kind === 'open-stream')
      queue.push(
        [id, { kind: 'stream-opened', peer: other, stream: ++stream }],
        [other, { kind: 'stream-accepted', stream }],
      );
    else if (effect.kind === 'send')
      queue.push([other, { kind: 'stream-received', stream: effect.stream, bytes: effect.bytes }]);
  };
  const tell = (ids: readonly NodeId[], event: ReplicationEvent | typeof wake): void => {
    for (const id of ids) queue.push([id, event]);
    for (let next = queue.shift(); next; next = queue.shift())
      for (const effect of nodes[next[0]]!.replication.handle(next[1], now))
        perform(next[0], effect as LegacyReplicationEffect);
  };
  return {
    tell,
    lead(ids: readonly NodeId[], entry: PartitionEntry): void {
      tell(ids, { kind: 'table-changed', entries: [entry] });
      tell([entry.primary], { kind: 'lease', validUntil: plusMs(now, 600_000) });
    },
    write(id: NodeId, level: core.AckLevel): void {
      const entries = [{ hlc: hlcOf(1, 0), payload: Uint8Array.of(42) }];
      tell([id], { kind: 'append', request: 1, partition: 7, level, entries });
    },
    pass(ms: number): void {
      for (const end = plusMs(now, ms); now < end; tell([ann, bob], wake)) now = plusMs(now, 500);
    },
    effects: (id: NodeId, kind: string) => nodes[id]!.effects.filter((effect) => effect.kind === kind),
    position: (id: NodeId) => nodes[id]!.replication.partition(7)!.position,
  };
}

test('a driver that sends deprecated events gets deprecated effects', () => {
  const nodes = twoNodes();
  nodes.lead([ann, bob], entryOf(1, ann, bob));
  nodes.tell([ann], { kind: 'batch-entries', entries: 1 });
  nodes.write(ann, 'quorum');
  for (const seq of [2, 3])
    nodes.tell([bob], { kind: 'await-position', request: seq, token: { partition: 7, epoch: 1, seq }, waitMs: 0 });
  nodes.tell([bob], { kind: 'fence-copies', partition: 7, epoch: 2, nodes: [ann] });

  expect(nodes.effects(ann, 'leading')).toEqual([{ kind: 'leading', partition: 7, epoch: 1 }]);
  expect(nodes.effects(ann, 'acknowledged')).toMatchObject([{ durability: { copies: 2 } }]);
  expect([nodes.effects(bob, 'fresh'), nodes.effects(bob, 'stale')]).toMatchObject([
    [{ request: 2 }],
    [{ request: 3 }],
  ]);
  expect(nodes.effects(bob, 'copy-fenced')).toMatchObject([{ node: ann, granted: true }]);
});

test('a peer that connects before the first deprecated event is greeted after it', () => {
  const nodes = twoNodes();
  nodes.lead([ann], entryOf(1, ann, bob));
  nodes.lead([bob], entryOf(1, ann, bob));
  nodes.write(ann, 'all');

  expect(nodes.effects(ann, 'acknowledged')).toMatchObject([{ durability: { copies: 2 } }]);
});

test('diverged entries are reappended for a driver that reviews none', () => {
  const nodes = twoNodes();
  nodes.lead([ann], entryOf(1, ann));
  nodes.write(ann, 'local');
  nodes.lead([ann, bob], entryOf(2, bob, ann));
  nodes.pass(2_000);

  expect(nodes.effects(ann, 'tail-set-aside')).toHaveLength(1);
  expect(nodes.effects(bob, 'tail-taken-up')).toEqual([{ kind: 'tail-taken-up', partition: 7, from: ann, entries: 1 }]);
});

test('a replica that is not needed is kept for a driver that removes none', () => {
  const nodes = twoNodes();
  nodes.lead([ann, bob], entryOf(1, ann, bob));
  nodes.write(ann, 'quorum');
  nodes.pass(1_000);
  // A second partition keeps the stream open.
  nodes.lead([ann, bob], { ...entryOf(1, ann, bob), partition: 8 });
  nodes.lead([ann, bob], entryOf(2, ann));
  nodes.pass(70_000);

  expect(nodes.position(bob)).toEqual({ epoch: 1, seq: 2 });
});

test('an event of an unknown kind is still refused', () => {
  expect(() => twoNodes().tell([ann], { kind: 'toString' } as never)).toThrow('no case handles');
});

test('the functions of assignments accept `copies` and `storage`', () => {
  const entry = entryOf(1, ann, bob);

  expect(holdersOf(entry)).toStrictEqual([holder(ann), holder(bob)]);
  expect([counts(entry, bob, 'disk-bob'), counts(entry, bob, 'new')]).toEqual([true, false]);
  expect(isMajority(entry, entry.copies)).toBe(true);
  expect(isMajority(entry, [holder(ann), { node: bob, storage: 'new' }])).toBe(false);
  expect(reachedSeq(entry, 'all', ({ storage }) => (storage === 'disk-bob' ? 3 : 5))).toBe(3);
  expect(tableComplaint({ ...entry, copies: [holder(bob)] })).toContain('the primary ann');
});

test('wire messages are encoded from `lineages` and `prevEpoch`, and decoded with `prevEpoch`', () => {
  const group = { partition: 7, epoch: 3, firstSeq: 5, committed: 4, entries: [] };
  const outcome = decodeMessage(encodeMessage({ kind: 'entries', groups: [{ ...group, prevEpoch: 2 }] }));

  expect(outcome).toEqual({ kind: 'message', message: { kind: 'entries', groups: [{ ...group, previousEpoch: 2 }] } });
  expect(outcome).toHaveProperty('message.groups.0.prevEpoch', 2);
  expect(encodeMessage({ kind: 'lineages', items: [] })).toEqual(encodeMessage({ kind: 'epoch-histories', items: [] }));
});

test('a lineage finds the last entry that it shares with another', () => {
  const [one, other] = [new Lineage(), new Lineage()];
  for (const epoch of [1, 1, 1]) one.extend(epoch);
  for (const epoch of [1, 1, 2]) other.extend(epoch);

  expect(one.commonWith(other)).toBe(2);
});

test('renamed constants and functions are those of today', () => {
  expect([core.CLEAN_MARK_FILE, core.SEAL_BYTES, core.copiesMax]).toEqual(['clean-shutdown', 56, 15]);
  expect(core.lineageStepsMax).toBe(core.epochStartsMax);
  expect(core.readPayload(core.takenUpPayload({ epoch: 1, seq: 2 }, Uint8Array.of(42)))).toMatchObject({
    original: { epoch: 1, seq: 2 },
  });
});
