import { deepStrictEqual } from 'node:assert';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  anyBytes,
  anyJson,
  anyNumber,
  anyText,
  anyViewKind,
  attempt,
  lend,
  refused,
} from '../../../../tools/testing/test-inputs.js';
import { cases } from '../../../../tools/testing/test-tier.js';
import type { ClusterNodeHandle } from '../../src/index.js';
import { Directory, Processes } from './open/processes.js';
import { formed, hashOf } from './payload-cluster.js';

const storeMark = 'c1e67a9d53c408b1';
const runs = { numRuns: cases(150), endOnFailure: true };

test('any bytes under any key reach every replica unchanged, also after a restart and on an empty disk', async () => {
  const { cluster, on, expectEverywhere } = await formed();
  const appended = new Set<string>();
  await fc.assert(
    fc.asyncProperty(fc.nat(2), anyText, anyBytes(65_536), anyViewKind, async (at, key, bytes, kind) => {
      await on(at, (node) => lend(bytes, kind, (view) => node.append(key, view)));
      appended.add(hashOf(bytes));
      expect(Buffer.from(await on(at + 1, (node) => node.read(key))).toString('utf16le')).toBe(key);
    }),
    {
      ...runs,
      examples: ['c1', storeMark, `${storeMark}00`, `${storeMark}01`].map((hex) => [
        0,
        'key',
        Buffer.from(hex, 'hex'),
        'Buffer',
      ]),
    },
  );
  for (const machine of cluster.nodes) machine.restart();
  await expectEverywhere(appended);
  cluster.nodes[0]!.restart('empty');
  await expectEverywhere(appended);
});

test('bytes that look like entries of the protocol come back unchanged from a primary that was cut off', async () => {
  const { cluster, expectEverywhere } = await formed();
  const payloads = ['c1', '01', 'c10100', `c10101${'00'.repeat(20)}`].map((hex) => Buffer.from(hex, 'hex'));
  const primary = cluster.primaryOf('key')!;
  const others = cluster.nodes.filter((node) => node !== primary);
  cluster.partition([primary], others);
  await cluster.settle(Promise.all(payloads.map((payload) => primary.append('key', payload, { ack: 'local' }))));
  expect(await cluster.run(60_000, () => others.includes(cluster.primaryOf('key')!))).toBe(true);
  await cluster.run(30_000);
  cluster.heal();
  await cluster.run(60_000, () => others[0]!.state.hashes.size === payloads.length);
  await expectEverywhere(payloads.map(hashOf));
});

test('any query is refused, or reaches every replica and comes back unchanged', async () => {
  const { on, expectEverywhere } = await formed();
  const search = (node, replica: number, query: unknown) =>
    node.shards()[0]!.replicas[replica]!(query, { limit: 1, deadlineMs: 5_000 });
  await fc.assert(
    fc.asyncProperty(fc.nat(2), fc.nat(2), fc.oneof(anyText, anyNumber, anyJson), async (at, replica, query) => {
      const hits = await attempt(() => on(at, (node) => search(node, replica, query)));
      if (hits !== refused) expect(hits).toEqual([query]);
    }),
    runs,
  );
  await expectEverywhere([]);
});

test('a value of any name is refused, or read by another node as it was written', async () => {
  const { on, expectEverywhere } = await formed();
  await fc.assert(
    fc.asyncProperty(fc.nat(2), anyText, anyJson, async (at, name, value) => {
      if ((await attempt(() => on(at, (node) => node.value(name).change(() => value)))) === refused) return;
      deepStrictEqual(await on(at + 1, (node) => node.value(name).read()), value);
      await on(at, (node) => node.value(name).change(() => undefined));
    }),
    {
      ...runs,
      examples: [
        [0, 'constructor', 1],
        [0, 'rate', NaN],
        [0, `\ufeff${'ü'.repeat(60)}`, 1],
      ],
    },
  );
  await expectEverywhere([]);
});

test('no name and no number stops a node, or keeps a lock from the next caller', async () => {
  const { on, expectEverywhere } = await formed();
  const calls: ((node: ClusterNodeHandle, text: string, number: number) => unknown)[] = [
    (node, text) => node.lock(text, () => undefined),
    (node, text) => node.lead(text, () => undefined),
    (node, text) => node.leaderOf(text),
    (node, text) => node.replica(text),
    (node, text, ttlMs) => node.store().set(text, 0, { ttlMs }),
    (node, text, by) =>
      node
        .store(text)
        .increment(`${by}`, by)
        .then(() => node.store(text).delete(`${by}`)),
    (node, text, ifVersion) => node.store().delete(text, { ifVersion }),
    (node, text, timeoutMs) => node.store().update(text, () => text, { timeoutMs }),
    (node, text, timeoutMs) => node.store().scan(text, { timeoutMs }).next(),
    (node, text) => node.removeNode(text),
    (node, _, leaseMs) => node.lock('job', () => undefined, { leaseMs }),
    (node, _, timeoutMs) => node.tryLock('job', () => undefined, { timeoutMs }),
    (node, text, timeoutMs) => node.read(text, { timeoutMs }),
    (node, text, timeoutMs) => node.append(text, Uint8Array.of(1), { timeoutMs }),
    (node, _, timeoutMs) => node.value('rate').read({ timeoutMs }),
    (node, _, number) => node.waitFor({ partition: number, epoch: 1, seq: 1 }, 10),
    (node, _, number) => node.waitFor({ partition: 0, epoch: number, seq: number }, 10),
    (node, _, timeoutMs) =>
      Promise.race([node.waitFor({ partition: 0, epoch: 99, seq: 99 }, timeoutMs), node.read('')]),
  ];
  await on(0, (node) => node.append('', Uint8Array.of(1)));
  await fc.assert(
    fc.asyncProperty(fc.nat(2), anyText, anyNumber, async (at, text, number) => {
      for (const call of calls)
        await attempt(
          () => on(at, (node) => call(node, text, number)),
          ...(number < 1_000 ? ['deadline_exceeded', 'unavailable'] : []),
          'node_not_found',
        );
      await on(at + 1, (node) => node.lock('job', () => undefined));
    }),
    {
      ...runs,
      numRuns: cases(60),
      examples: [
        [0, '__proto__', NaN],
        [0, '\ufeffa', Infinity],
      ],
    },
  );
  await expectEverywhere([hashOf(Uint8Array.of(1))]);
});

test('any message under any topic reaches its subscriber unchanged, or is refused', async () => {
  const world = new Processes(1, 0);
  const process = world.add({ directory: new Directory('a') });
  await world.ready();
  const { cluster } = process;
  await fc.assert(
    fc.asyncProperty(anyText, anyText, anyBytes(65_536), anyViewKind, async (topic, text, bytes, kind) => {
      const heard: unknown[] = [];
      const end = await world.settle(attempt(() => cluster.subscribe(topic, (message) => heard.push(message))));
      if (end === refused) return;
      expect(await world.settle(cluster.publish(topic, text))).toBe(1);
      const count = await world.settle(attempt(() => lend(bytes, kind, (view) => cluster.publish(topic, view))));
      await world.settle(end());
      deepStrictEqual(heard, count === refused ? [text] : [text, Buffer.from(bytes)]);
    }),
    runs,
  );
});
