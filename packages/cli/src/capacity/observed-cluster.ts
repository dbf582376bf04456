/** What a running cluster has and does, as far as a plan needs it. */
import type { ApiClient } from '@engram/api/client/api-client';
import type { Cli } from '../commands/cli.js';
import type { Needs } from './plan.js';

/** Reads the sizes of all spaces, and counts requests on all nodes for a while. */
export async function observeCluster(
  cli: Pick<Cli, 'pause' | 'interrupted'>,
  client: ApiClient,
  forMs: number,
): Promise<{ readonly needs: Partial<Needs>; readonly warnings: readonly string[] }> {
  const [{ spaces, partial }, { durability }, { members }] = await Promise.all([
    client.spaces(),
    client.status(),
    client.members(),
  ]);
  const sum = (of: (space: (typeof spaces)[number]) => number): number =>
    spaces.reduce((total, space) => total + of(space), 0);
  const memories = sum((space) => space.memories);
  const dimensions = memories === 0 ? 0 : sum((space) => space.memories * (space.dimension ?? 0)) / memories;
  const others = members.flatMap(({ self, state, http }) =>
    self || state !== 'alive' || http === undefined ? [] : [client.at(http)],
  );
  try {
    const count = (): Promise<readonly Requests[]> =>
      Promise.all([client, ...others].map(async (node) => requestsOf(await node.metrics())));
    const before = await count();
    await cli.pause(forMs, cli.interrupted);
    cli.interrupted.throwIfAborted();
    const after = await count();
    // A node that has restarted counts from 0 again.
    const rate = (kind: keyof Requests): number =>
      after.reduce((total, node, at) => total + Math.max(0, node[kind] - before[at]![kind]), 0) / (forMs / 1_000);
    return {
      needs: {
        ...(memories > 0 && { memories, bytes: Math.max(1, sum((space) => space.bytes) / memories - dimensions * 4) }),
        dimensions,
        writes: rate('writes'),
        recalls: rate('recalls'),
        copies: durability.copies_wanted,
        spaces: Math.max(1, spaces.filter((space) => space.memories > 0).length),
      },
      warnings: [
        ...(partial ? ['some spaces could not be read, so the plan lacks their memories'] : []),
        ...members
          .filter(({ state }) => state === 'suspect' || state === 'dead')
          .map(({ id }) => `${id} is not alive, so its requests were not counted`),
        ...members
          .filter(({ self, state, http }) => !self && state === 'alive' && http === undefined)
          .map(
            ({ id }) =>
              `${id} serves HTTP only on its own machine (server.http_bind), so its requests were not counted`,
          ),
      ],
    };
  } finally {
    for (const node of others) node.close();
  }
}

interface Requests {
  readonly writes: number;
  readonly recalls: number;
}

/** Counts where requests were answered, so that a forwarded one counts once. A node that runs alone forwards nothing. */
function requestsOf(metrics: string): Requests {
  const total = (pattern: string): number =>
    [...metrics.matchAll(new RegExp(`^${pattern} (\\S+)$`, 'gm'))].reduce((sum, [, value]) => sum + Number(value), 0);
  const here = (operations: string): number =>
    total(`engram_router_requests_total\\{operation="(?:${operations})",route="here"\\}`);
  const alone = (operations: string): number => total(`engram_operations_total\\{operation="(?:${operations})"\\}`);
  const routed = { writes: here('store|store_batch|forget'), recalls: here('recall') };
  if (routed.writes + routed.recalls > 0) return routed;
  return {
    writes: alone('store|forget') + total('engram_batch_items_total\\{outcome="stored"\\}'),
    recalls: alone('recall'),
  };
}
