import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngramError, hlcOf, parseNodeId, parseMemoryId, parseSpaceId, type Hlc } from '@engram/kernel';
import { hlcZero } from '@engram/kernel/internal/core';
import { openMemoryStore, type LoggedOperation, type MemoryStore, type Operation } from '@engram/memory';
import { encodeOperation } from '@engram/memory/internal/node';
import { lsn, openWriteAheadLog, type LogEntry, type WriteAheadLog } from '@engram/replication';
import type { ReplicaRecord, ReplicationEffect, ReplicationEvent } from '@engram/replication/core';
import { epochOpenPayload } from '@engram/replication/internal/core';
import { ReplicationPerformer, type StateStore } from '@engram/cluster/internal/node';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { until } from '../../testing/replicated-nodes.js';
import { MemoryState, type MemoryStateParts } from './memory-state.js';
import { decodeChunk, encodeChunk } from './snapshot-chunk.js';
import { UnloggedStores } from '../provisional/unlogged-stores.js';
import { simulatedDisk } from '../../../test/simulated-disk.js';

const here = parseNodeId('here');
const there = parseNodeId('there');
const space = parseSpaceId('default');
const storing = (name: string): Operation => ({
  kind: 'store',
  memory: { id: parseMemoryId(name), space, content: name, tags: [], confidence: 0.7, whenMs: 1, storedAtMs: 1 },
});

let log: WriteAheadLog;
let store: MemoryStore;
let events: ReplicationEvent[];
let applied: LoggedOperation[];
let observed: Hlc[];
let reports: ReplicationEffect[];
let failures: EngramError[];
let put: (record: ReplicaRecord) => Promise<void>;
let apply: (entries: readonly LoggedOperation[]) => void;
let memories: MemoryState;
let performer: ReplicationPerformer;

/** Memories as the state machine, of which every review finds no conflict. */
const stateOf = (parts: Partial<MemoryStateParts> = {}): MemoryState =>
  new MemoryState({
    nodeId: here,
    store,
    partitionOf: () => 7,
    apply: () => {},
    append: async () => {},
    observe: () => {},
    review: async (operations) => ({
      operations: operations.map((operation) => ({ operation })),
      release: () => undefined,
    }),
    ...parts,
  });

beforeEach(async () => {
  const { wal, memory, directory } = simulatedDisk();
  log = await openWriteAheadLog({ ...wal, directory: directory.walPath });
  store = await openMemoryStore({ ...memory, directory: directory.storePath });
  [events, applied, observed, reports, failures] = [[], [], [], [], []];
  put = async () => {};
  apply = (entries) => void applied.push(...entries);
  // The state store is only used for replica records here, and its disk must fail on demand.
  const state = { putReplicaRecord: (record: ReplicaRecord) => put(record) } as StateStore;
  const streams = { openStream: () => {}, send: () => {}, closeStream: () => {} };
  memories = stateOf({ apply: (entries) => apply(entries), observe: (hlc) => void observed.push(hlc) });
  performer = new ReplicationPerformer(
    { nodeId: here, log, state: memories },
    state,
    streams,
    (event) => void events.push(event),
    {
      onReport: (effect) => void reports.push(effect),
      onFailed: (error) => void failures.push(error),
      retryMs: 1,
    },
  );
});

afterEach(async () => {
  await performer.close(new EngramError('shutting_down', 'the test is over'));
  await log.close();
  await store.close();
});

const entry = (seq: number, payload: Uint8Array, origin = here): LogEntry => ({
  partition: 7,
  epoch: 1,
  seq,
  hlc: hlcOf(seq, 0),
  origin,
  payload,
});
const record = (partition: number, promised: number): ReplicaRecord => ({
  partition,
  promised,
  seq: 0,
  lsn: lsn(0),
  lineage: [],
  setAside: [],
  takenUp: [],
});

async function performed(effect: ReplicationEffect): Promise<ReplicationEvent> {
  const before = events.length;
  performer.perform(effect);
  await until(() => events.length > before);
  return events.at(-1)!;
}

describe('the log', () => {
  test('confirms entries once they are durable', async () => {
    expect(
      await performed({
        kind: 'append-log',
        id: 1,
        entries: [entry(1, epochOpenPayload), entry(2, encodeOperation(storing('m1')))],
      }),
    ).toEqual({ kind: 'log-appended', id: 1, first: 1 });
    expect(log.status().durableLsn).toBe(2);
  });

  test.each([here, there])(
    'refuses an entry that cannot be applied, whichever node has written it: %s',
    async (origin) => {
      const answer = await performed({
        kind: 'append-log',
        id: 1,
        entries: [entry(1, epochOpenPayload, there), entry(2, Uint8Array.of(0x91, 99), origin)],
      });
      expect(answer).toMatchObject({
        kind: 'log-append-failed',
        id: 1,
        indeterminate: false,
        message: expect.stringContaining('version') as string,
      });
      expect(log.status().nextLsn).toBe(1);
    },
  );

  test('waits for a store that is too far behind, and refuses entries if the store has failed', async () => {
    let flushes = 0;
    const behind = {
      ...store,
      backlog: () => ({ operations: 1, bytes: 1, saturated: true }),
      flush: async () => {
        if (++flushes > 1) throw new EngramError('disk_full', 'the store cannot grow');
      },
    } as MemoryStore;
    const slow = new ReplicationPerformer(
      { nodeId: here, log, state: stateOf({ store: behind }) },
      {} as StateStore,
      { openStream: () => {}, send: () => {}, closeStream: () => {} },
      (event) => void events.push(event),
      { onReport: () => {} },
    );
    slow.perform({ kind: 'append-log', id: 1, entries: [entry(1, epochOpenPayload)] });
    await until(() => events.length === 1);
    slow.perform({ kind: 'append-log', id: 2, entries: [entry(2, epochOpenPayload)] });
    await until(() => events.length === 2);
    expect(events).toEqual([
      { kind: 'log-appended', id: 1, first: 1 },
      { kind: 'log-append-failed', id: 2, indeterminate: false, message: 'the store cannot grow' },
    ]);
  });

  test('merges no chunk of a snapshot into a store that cannot commit', async () => {
    const stalled = {
      ...store,
      status: () => ({ state: 'stalled', reason: 'no room' }),
      flush: () => Promise.reject(new EngramError('disk_full', 'the store cannot grow')),
    } as MemoryStore;
    new ReplicationPerformer(
      { nodeId: here, log, state: stateOf({ store: stalled }) },
      {} as StateStore,
      { openStream: () => {}, send: () => {}, closeStream: () => {} },
      (event) => void events.push(event),
      { onReport: () => {} },
    ).perform({ kind: 'merge-snapshot', id: 1, partition: 7, bytes: new Uint8Array() });
    await until(() => events.length === 1);
    expect(events).toEqual([{ kind: 'snapshot-merge-failed', id: 1, message: 'the store cannot grow' }]);
  });

  test('passes on the error of a refusal, with its code for the caller', async () => {
    await log.close();
    expect(await performed({ kind: 'append-log', id: 1, entries: [entry(1, epochOpenPayload)] })).toMatchObject({
      kind: 'log-append-failed',
      indeterminate: false,
    });
    expect(performer.lastLogError?.code).toBe('shutting_down');
  });
});

describe('applying', () => {
  const at = (
    seq: number,
    origin = here,
    operation?: Uint8Array,
  ): Extract<ReplicationEffect, { kind: 'apply' }>['entries'][number] => ({
    lsn: lsn(seq),
    partition: 7,
    epoch: 1,
    seq,
    hlc: hlcOf(seq, 0),
    origin,
    operation,
  });

  test('operations reach the store in order; entries of the protocol are applied without an operation', () => {
    const encoded = encodeOperation(storing('m1'));
    performer.perform({ kind: 'apply', entries: [at(1), at(2, here, encoded)] });
    expect(applied).toEqual([
      { lsn: 1, partition: 7, epoch: 1, seq: 1, hlc: hlcOf(1, 0), operation: undefined },
      { lsn: 2, partition: 7, epoch: 1, seq: 2, hlc: hlcOf(2, 0), operation: storing('m1'), encoded },
    ]);
  });

  test('an operation that the local commit log has created is used as it is', () => {
    const operation = storing('m1');
    const payload = encodeOperation(operation);
    memories.remember(payload, operation);
    performer.perform({ kind: 'apply', entries: [at(1, here, payload)] });
    expect(applied[0]!.operation).toBe(operation);
  });

  test('timestamps of other nodes advance the local clock', () => {
    performer.perform({ kind: 'apply', entries: [at(1), at(2, there), at(3)] });
    expect(observed).toEqual([hlcOf(2, 0)]);
  });

  test('of a run of rising timestamps, only the last is observed', () => {
    performer.perform({ kind: 'apply', entries: [at(1, there), at(5, there), at(2, there), at(3, there)] });
    expect(observed).toEqual([hlcOf(5, 0), hlcOf(3, 0)]);
  });

  test('a store that refuses an operation stops the node: no further effect is performed, and pending requests are rejected', async () => {
    apply = () => {
      throw new Error('the store is broken');
    };
    const waiting = performer.requests.open(() => {});
    performer.perform({ kind: 'apply', entries: [at(1)] });
    performer.perform({ kind: 'became-primary', partition: 7, epoch: 1 });
    await expect(waiting).rejects.toMatchObject({ code: 'log_failed', details: { indeterminate: true } });
    await expect(performer.requests.open(() => {})).rejects.toMatchObject({ code: 'log_failed' });
    expect(failures).toHaveLength(1);
    expect(reports).toEqual([]);
  });
});

describe('records', () => {
  test('are confirmed in the order of the requests, and only the last one of a partition is written', async () => {
    const written: ReplicaRecord[] = [];
    put = async (one) => void written.push(one);
    for (const [id, one] of [
      [5, record(1, 1)],
      [6, record(2, 1)],
      [7, record(1, 2)],
    ] as const)
      performer.perform({ kind: 'persist-replica', id, record: one });
    await until(() => events.length > 0);
    expect(events).toEqual([{ kind: 'replicas-persisted', ids: [5, 6, 7] }]);
    expect(written).toEqual([record(1, 2), record(2, 1)]);
  });

  test('are written again until the disk has room', async () => {
    let refusals = 3;
    put = async () => {
      if (refusals-- > 0) throw new EngramError('disk_full', 'no room');
    };
    expect(await performed({ kind: 'persist-replica', id: 1, record: record(1, 1) })).toEqual({
      kind: 'replicas-persisted',
      ids: [1],
    });
    expect(failures).toEqual([]);
  });

  test('are the latest ones in a retry, never earlier ones', async () => {
    const written: ReplicaRecord[] = [];
    let full = true;
    put = async (one) => {
      if (full) throw new EngramError('disk_full', 'no room');
      written.push(one);
    };
    performer.perform({ kind: 'persist-replica', id: 1, record: record(1, 1) });
    await expect(performer.putRecords([record(1, 2)])).rejects.toMatchObject({ code: 'disk_full' });
    full = false;
    await until(() => events.length === 1);
    expect(written).toEqual([record(1, 2)]);
  });

  test('stop the node if they can never be written', async () => {
    put = async () => {
      throw new EngramError('log_failed', 'the disk is gone');
    };
    performer.perform({ kind: 'persist-replica', id: 1, record: record(1, 1) });
    await until(() => failures.length === 1);
    expect(events).toEqual([]);
  });
});

describe('snapshots', () => {
  test('are sent in chunks and create a replica where they are merged', async () => {
    store.apply(
      ['m1', 'm2', 'm3'].map((name, i) => ({
        lsn: i + 1,
        hlc: hlcZero,
        partition: 7,
        epoch: 1,
        seq: i + 1,
        operation: storing(name),
      })),
    );
    performer.perform({ kind: 'open-snapshot', id: 1, partition: 7 });
    const chunks: Uint8Array[] = [];
    for (let cursor = '', more = true; more; more = cursor !== '') {
      const answer = await performed({ kind: 'read-snapshot', id: 1, cursor, bytesMax: 10 });
      if (answer.kind !== 'snapshot-read') throw new Error(answer.kind);
      chunks.push(answer.bytes);
      cursor = answer.next;
    }
    expect(chunks.length).toBeGreaterThan(2);
    const directory = mkdtempSync(join(tmpdir(), 'engram-performer-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const copy = await openMemoryStore({ directory });
    const other = new ReplicationPerformer(
      { nodeId: there, log, state: stateOf({ nodeId: there, store: copy }) },
      {} as StateStore,
      { openStream: () => {}, send: () => {}, closeStream: () => {} },
      (event) => void events.push(event),
      { onReport: () => {} },
    );
    events = [];
    for (const [id, bytes] of chunks.entries()) {
      other.perform({ kind: 'merge-snapshot', id, partition: 7, bytes });
      await until(() => events.length === id + 1);
    }
    other.perform({ kind: 'finish-snapshot', id: 99, partition: 7 });
    await until(() => events.length === chunks.length + 1);
    expect(events.every(({ kind }) => kind === 'snapshot-merged')).toBe(true);
    expect(copy.list(space, { limit: 10 }).memories.map(({ content }) => content)).toEqual(['m1', 'm2', 'm3']);
    expect(copy.backlog().operations).toBe(0);
    await other.close(new EngramError('shutting_down', 'the test is over'));
    await copy.close();
  });

  test('fail if they are not open, and with an unknown cursor', async () => {
    expect(await performed({ kind: 'read-snapshot', id: 4, cursor: '', bytesMax: 10 })).toMatchObject({
      kind: 'snapshot-read-failed',
      id: 4,
    });
    performer.perform({ kind: 'open-snapshot', id: 5, partition: 7 });
    expect(await performed({ kind: 'read-snapshot', id: 5, cursor: 'nonsense', bytesMax: 10 })).toMatchObject({
      kind: 'snapshot-read-failed',
      id: 5,
    });
  });

  test('of another partition are not merged', async () => {
    const answer = await performed({
      kind: 'merge-snapshot',
      id: 1,
      partition: 8,
      bytes: encodeChunk([storing('m1')]),
    });
    expect(answer).toMatchObject({
      kind: 'snapshot-merge-failed',
      message: expect.stringContaining('belongs to partition 7') as string,
    });
    expect(store.list(space, { limit: 10 }).memories).toEqual([]);
  });

  test('that were damaged in transit are not merged', async () => {
    const bytes = encodeChunk([storing('m1')]);
    bytes[bytes.length - 1]! ^= 1;
    expect(await performed({ kind: 'merge-snapshot', id: 1, partition: 7, bytes })).toMatchObject({
      kind: 'snapshot-merge-failed',
    });
  });
});

test('an exception in the core stops replication, not the process', async () => {
  const broken = new ReplicationPerformer(
    { nodeId: here, log, state: stateOf() },
    {} as StateStore,
    { openStream: () => {}, send: () => {}, closeStream: () => {} },
    () => {
      throw new Error('an invariant broke');
    },
    { onReport: () => {}, onFailed: (error) => void failures.push(error) },
  );
  broken.perform({ kind: 'append-log', id: 1, entries: [entry(1, epochOpenPayload)] });
  await until(() => failures.length === 1);
  expect(failures[0]!.message).toContain('an invariant broke');
});

test('a snapshot leaves out a provisional store until another replica has sent it', () => {
  const unlogged = new UnloggedStores();
  const state = stateOf({ unlogged: () => unlogged });
  const storedIds = () =>
    decodeChunk(state.openSnapshot(7, 3).read('', 2 ** 20).bytes).flatMap(({ memory }) => memory?.id ?? []);
  for (const name of ['sent', 'waits']) unlogged.add(space, parseMemoryId(name));
  store.merge(['logged', 'sent', 'waits'].map(storing));
  expect(storedIds()).toEqual(['logged']);
  state.merge(7, encodeChunk([storing('sent')]));
  expect(storedIds()).toEqual(['logged', 'sent']);
});
