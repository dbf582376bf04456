import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import type { ClusterNodeHandle, Entry, KeyRange } from '../../src/index.js';
import type { NodeTuning } from '../../src/node/node-tuning.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';

export const hashOf = (bytes: Uint8Array): string => createHash('md5').update(bytes).digest('hex');

/** The set of all payloads. It reverses them in place and keeps them, as a state machine that decrypts would. */
export class Payloads {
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
  searchPartition(query: unknown): unknown[] {
    return [query];
  }
  get hashes(): Set<string> {
    return new Set(this.snapshot({}).map(hashOf));
  }
}

export async function formed(stateMachine = () => new Payloads(), tuning: NodeTuning = {}) {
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
