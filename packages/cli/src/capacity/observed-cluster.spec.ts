import { expect, test } from 'vitest';
import type { ApiClient } from '@engram/contract/client/api-client';
import { observeCluster } from './observed-cluster.js';

/** A node whose counters have grown each time that they are read. */
function node(perRead: Readonly<Record<string, number>>, more: object = {}): ApiClient {
  let reads = 0;
  return {
    close: () => undefined,
    async metrics() {
      reads += 1;
      return Object.entries(perRead)
        .map(([series, count]) => `${series} ${count * reads}`)
        .join('\n');
    },
    ...more,
  } as unknown as ApiClient;
}

const cli = { pause: async () => undefined, interrupted: new AbortController().signal };
const ram = (limit: string, bytes: number) => ({
  [`engram_ram_used_bytes{limit="${limit}"}`]: bytes,
  'engram_ram_used_bytes{limit="heap"}': 7,
  engram_memories: 200,
});
const routed = (operation: string, route: string): string =>
  `engram_router_requests_total{operation="${operation}",route="${route}"}`;

test('what a cluster has and does becomes the needs of a plan, and a forwarded request counts once', async () => {
  const other = node({ [routed('store', 'here')]: 30, [routed('recall', 'here')]: 8, ...ram('cgroup', 50) });
  const client = node(
    {
      [routed('store', 'here')]: 10,
      [routed('store', 'forwarded')]: 30,
      [routed('store_batch', 'here')]: 20,
      ...ram('physical', 40),
      engram_spaces_without_index: 1,
    },
    {
      spaces: async () => ({
        partial: false,
        spaces: [
          { memories: 300, bytes: 300 * 500, dimension: 100 },
          { memories: 100, bytes: 100 * 100 },
          { memories: 0, bytes: 0 },
        ],
      }),
      status: async () => ({ durability: { copies_wanted: 3 } }),
      members: async () => ({
        members: [
          { id: 'a', self: true, state: 'alive' },
          { id: 'b', self: false, state: 'alive', http: 'b:1' },
          { id: 'c', self: false, state: 'dead', http: 'c:1' },
        ],
      }),
      at: () => other,
    },
  );
  expect(await observeCluster(cli, client, 2_000)).toEqual({
    needs: {
      memories: 400,
      bytes: 100,
      dimensions: 75,
      writes: 30,
      recalls: 4,
      copies: 3,
      spaces: 2,
      present: [
        { memories: 400, usedBytes: 80 },
        { memories: 400, usedBytes: 100 },
      ],
    },
    warnings: [
      expect.stringContaining('the plan lacks their RAM'),
      'c is not alive, so its requests and RAM were not counted',
    ],
  });
});
