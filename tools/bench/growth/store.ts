/** The store of three nodes, with sessions of 100 bytes that outlive the benchmark. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { startClusterNode } from '@engram/cluster';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { eventually, inGroups, inOwnProcess, linear, type Subject, type Workload } from './subject.js';

export const store: Subject = {
  usualSize: 5_000,
  unit: 'keys',
  excuses: {
    RAM: { used: 10, because: 'the store is in RAM' },
    'scan one key': { used: linear, because: 'keys have no order, so a scan looks at all of them' },
    'scan all keys': { used: linear, written: linear, because: 'it returns all of them' },
  },
  start: inOwnProcess(import.meta.url),
};

export async function workload(size: number, directory: string): Promise<Workload> {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(
    addresses.map((listen, at) =>
      startClusterNode({ id: `n${at}`, listen, join: addresses, dataDirectory: join(directory, `n${at}`) }),
    ),
  );
  await Promise.all(nodes.map((each) => each.ready()));
  const [sessions, counters] = [nodes[0]!.store<string>('sessions'), nodes[0]!.store<number>('counters')];
  const timeoutMs = 60_000;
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
