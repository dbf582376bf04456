import { deepStrictEqual } from 'node:assert';
import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { anyBytes, anyJson, anyNumber, anyText, anyViewKind, attempt, lend, refused } from '../../../../test-inputs.js';
import { cases, seeds } from '../../../../test-tier.js';
import type { ClusterNodeHandle, Entry, KeyRange } from '../../src/index.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';

const hashOf = (bytes: Uint8Array): string => createHash('md5').update(bytes).digest('hex');

/** The set of all payloads. It reverses them in place and keeps them, as a state machine that decrypts would. */
class Payloads {
  readonly #kept = new Map<string, Entry>();

  apply(entries: readonly Entry[]): void {
    for (const { partition, payload } of entries) {
      this.#kept.set(`${partition} ${hashOf(payload)}`, { partition, payload });
      payload.reverse();
    }
  }
  snapshot({ partition }: Partial<KeyRange>): Uint8Array[] {
    return [...this.#kept.values()]
      .filter((entry) => entry.partition === (partition ?? entry.partition))
      .map(({ payload }) => payload.toReversed());
  }
  merge(payload: Uint8Array, { partition }: KeyRange): void {
    this.apply([{ partition, payload }]);
  }
  readKey(key: string): Uint8Array {
    return Buffer.from(key, 'utf16le');
  }
  get hashes(): Set<string> {
    return new Set(this.snapshot({}).map(hashOf));
  }
}

async function formed(stateMachine = () => new Payloads(), tuning = {}) {
  const cluster = new Cluster(
    { seed: seeds(1)[0]!, stateMachine, transcriptLines: 0, node: { policies: { partitions: 4 } } },
    tuning,
  );
  const ready = async () =>
    expect(await cluster.run(120_000, () => cluster.nodes.every(({ isReady }) => isReady))).toBe(true);
  await ready();
  const on = <Result>(at: number, call: (node: ClusterNodeHandle) => Result) =>
    cluster.settle(cluster.nodes[at % 3]!.within(async (node) => call(node)));
  async function expectEverywhere(hashes: Iterable<string>): Promise<void> {
    await cluster.run(10_000);
    await ready();
    for (const { node, state } of cluster.nodes)
      expect([node!.failure, state.hashes]).toEqual([undefined, new Set(hashes)]);
  }
  return { cluster, on, expectEverywhere };
}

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
    { ...runs, examples: [[0, 'largest', new Uint8Array(4 * 1024 * 1024 - 1024).fill(0xc1), 'Buffer']] },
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

test('a part of a snapshot that is larger than a message reaches a new replica', async () => {
  const large = Buffer.alloc(6 * 1024 * 1024, 'abcdefg');
  class Expanding extends Payloads {
    override apply(entries: readonly Entry[]): void {
      super.apply(
        entries.map((entry) => (entry.payload.length === 0 ? { ...entry, payload: Buffer.from(large) } : entry)),
      );
    }
  }
  const { cluster, on, expectEverywhere } = await formed(() => new Expanding(), {
    log: { segmentBytesMax: 4_096, groupBytesMax: 2_048, entryBytesMax: 1_536, retainBytes: 0, layOutBytes: 0 },
  });
  await on(0, (node) => node.append('key', new Uint8Array()));
  const filler = new Uint8Array(1_000);
  for (let count = 0; count < 12; count++) await on(0, (node) => node.append('key', filler));
  await cluster.run(10_000);
  cluster.nodes[0]!.restart('empty');
  await expectEverywhere([large, filler].map(hashOf));
  expect(cluster.nodes[0]!.node!.driver.core!.replicationCounters()!.snapshotsReceived).toBeGreaterThan(0);
});

test('a value of any name is refused, or read by another node as it was written', async () => {
  const { on, expectEverywhere } = await formed();
  await fc.assert(
    fc.asyncProperty(fc.nat(2), anyText, anyJson, async (at, name, value) => {
      if ((await attempt(() => on(at, (node) => node.value(name).change(() => value)))) === refused) return;
      deepStrictEqual(await on(at + 1, (node) => node.value(name).read()), value);
      await on(at, (node) => node.value(name).change(() => undefined));
    }),
    runs,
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
        await attempt(() => on(at, (node) => call(node, text, number)), 'deadline_exceeded', 'node_not_found');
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
