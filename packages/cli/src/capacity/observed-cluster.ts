/** What a running cluster has and does, as far as a plan needs it. */
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Cli } from '../commands/cli.js';
import type { Needs, PresentNode } from './plan.js';

/** Reads the sizes of all spaces, and watches the requests and the RAM of all nodes for a while. */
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
    const count = (): Promise<readonly Reading[]> =>
      Promise.all([client, ...others].map(async (node) => readingOf(await node.metrics())));
    const before = await count();
    await cli.pause(forMs, cli.interrupted);
    cli.interrupted.throwIfAborted();
    const after = await count();
    // A node that has restarted counts from 0 again.
    const rate = (kind: keyof Requests): number =>
      after.reduce((total, node, at) => total + Math.max(0, node[kind] - before[at]![kind]), 0) / (forMs / 1_000);
    const present = after.map(({ memories: held, usedBytes }, at) => ({
      memories: held,
      usedBytes: Math.max(usedBytes, before[at]!.usedBytes),
    }));
    return {
      needs: {
        ...(memories > 0 && { memories, bytes: Math.max(1, sum((space) => space.bytes) / memories - dimensions * 4) }),
        dimensions,
        writes: rate('writes'),
        recalls: rate('recalls'),
        copies: durability.copies_wanted,
        spaces: Math.max(1, spaces.filter((space) => space.memories > 0).length),
        present,
      },
      warnings: [
        ...(partial ? ['some spaces could not be read, so the plan lacks their memories'] : []),
        ...(after.some(({ unindexed }) => unindexed > 0)
          ? [
              'some recall indexes do not fit into their node, so the plan lacks their RAM; raise its limit and plan again',
            ]
          : []),
        ...members
          .filter(({ state }) => state === 'suspect' || state === 'dead')
          .map(({ id }) => `${id} is not alive, so its requests and RAM were not counted`),
        ...members
          .filter(({ self, state, http }) => !self && state === 'alive' && http === undefined)
          .map(
            ({ id }) =>
              `${id} serves HTTP only on its own machine (server.http_bind), so its requests and RAM were not counted`,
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

interface Reading extends Requests, PresentNode {
  /** The number of spaces whose index was dropped. */
  readonly unindexed: number;
}

function readingOf(metrics: string): Reading {
  return {
    ...requestsOf(metrics),
    memories: totalOf(metrics, 'engram_memories'),
    // A node reports only the least of these three limits.
    usedBytes: totalOf(metrics, 'engram_ram_used_bytes\\{limit="(?:configured|cgroup|physical)"\\}'),
    unindexed: totalOf(metrics, 'engram_spaces_without_index'),
  };
}

/** The sum of the series that match. */
function totalOf(metrics: string, pattern: string): number {
  const lines = [...metrics.matchAll(new RegExp(`^${pattern} (\\S+)$`, 'gm'))];
  return lines.reduce((sum, [, value]) => sum + Number(value), 0);
}

/** Counts where requests were answered, so that a forwarded one counts once. A node that runs alone forwards nothing. */
function requestsOf(metrics: string): Requests {
  const total = (pattern: string): number => totalOf(metrics, pattern);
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
