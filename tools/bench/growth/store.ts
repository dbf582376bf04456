/** The store of three nodes of `openCluster`, with sessions of 100 bytes that outlive the benchmark. */
import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import threads from 'node:worker_threads';
import { openCluster } from '@engram/cluster';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { libraryMember } from './library-member.js';
import {
  addressesOf,
  inRounds,
  restartKeys,
  eventually,
  inGroups,
  inOwnProcess,
  linear,
  type Member,
  type Site,
  type Subject,
  type Workload,
} from './subject.js';

export const store: Subject = {
  usualSize: 5_000,
  unit: 'keys',
  excuses: {
    RAM: { used: 10, because: 'the store is in RAM' },
    'scan one key': { used: linear, because: 'keys have no order, so a scan looks at all of them' },
    'scan all keys': { used: linear, written: linear, because: 'it returns all of them' },
  },
  start: inOwnProcess(import.meta.url),
  startMember: libraryMember(import.meta.url),
};

const clusterKey = Buffer.alloc(32, 7).toString('base64');
const timeoutMs = 60_000;

/** The probe moves the clocks and weighs the heap of the main thread. A node runs there if it gets no thread. */
function refuseThreadsOfNodes(): void {
  threads.Worker = new Proxy(threads.Worker, {
    construct(Worker, [program, options]) {
      assert.notEqual(options?.name, 'engram', 'the benchmark watches the main thread');
      return new Worker(program, options);
    },
  });
  syncBuiltinESMExports();
}

export async function workload(size: number, directory: string): Promise<Workload> {
  refuseThreadsOfNodes();
  const peers = addressesOf(await freePorts(3));
  const nodes = peers.map((listen, at) =>
    openCluster({ peers, key: clusterKey, listen, directory: join(directory, `n${at}`) }),
  );
  await Promise.all(nodes.map((each) => each.ready()));
  const [sessions, counters] = [nodes[0]!.store<string>('sessions'), nodes[0]!.store<number>('counters')];
  let serial = 0;
  const someKey = (): string => `session-${(++serial * 7_919) % size}`;
  const value = (): string => String(serial).padStart(100, '0');
  const set = (key = someKey()): Promise<unknown> => sessions.set(key, value(), { ttlMs: 7 * 86_400_000, timeoutMs });
  const scan = async (prefix: string, expected: number): Promise<void> => {
    let found = 0;
    for await (const _ of sessions.scan(prefix)) found++;
    assert.equal(found, expected);
  };
  await inGroups(size, (at) => set(`session-${at}`));
  return {
    operations: {
      set: [100, () => set()],
      get: [200, async () => assert(await sessions.get(someKey()))],
      update: [100, () => sessions.update(someKey(), value)],
      increment: [100, () => counters.increment(`visits-${++serial % 100}`)],
      'set and delete': [
        50,
        async (key = `new-${++serial}`) => assert((await set(key)) && (await sessions.delete(key))),
      ],
      'scan one key': [20, () => scan('session-0', 1)],
      'scan all keys': [5, () => scan('', size)],
    },
    // The counters stand for rate limits, whose keys expire and never return.
    churn: () =>
      inGroups(size / 16, () =>
        eventually(() => Promise.all([set(), counters.increment(`client-${serial}`, 1, { ttlMs: 1_000, timeoutMs })])),
      ),
  };
}

export async function member({ at, ports, directory }: Site): Promise<Member> {
  const peers = addressesOf(ports);
  const cluster = openCluster({ directory, ...(peers.length > 1 && { peers, key: clusterKey, listen: peers[at] }) });
  const counters = cluster.store<number>();
  await cluster.ready();
  return {
    write: (rounds) => inRounds(rounds, (key) => counters.increment(`${key}`, 1, { timeoutMs })),
    check: (rounds) =>
      inGroups(restartKeys, async (key) => assert.equal(await counters.get(`${key}`, { timeoutMs }), rounds)),
  };
}
