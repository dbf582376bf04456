import { expect, test } from 'vitest';
import type { Entry } from '../../src/index.js';
import { formed, hashOf, Payloads } from './payload-cluster.js';

test('the largest payload may begin with 0xc1, and a larger one is refused', async () => {
  const { on, expectEverywhere } = await formed();
  const tooLarge = Buffer.alloc(4 * 1024 * 1024 - 1023, 0xc1);
  await expect(on(0, (node) => node.append('key', tooLarge))).rejects.toMatchObject({ code: 'payload_too_large' });
  await on(0, (node) => node.append('key', tooLarge.subarray(1)));
  await expectEverywhere([hashOf(tooLarge.subarray(1))]);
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
