import type { SplitFacts } from '@engram/cluster';
import type { Static } from 'typebox';
import { coordinatorFields } from '../cluster/fields.js';
import type { HttpServer, RouteContext } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { ref } from '../schemas.js';
import * as schemas from './schemas.js';
import { allowNoBody } from '../routes/allow-no-body.js';
import { routesOf } from '../routes/routes-of.js';

const tags = ['Cluster'];
/** How many partitions an answer lists, and how many spaces of each. */
const [listedMax, spacesMax] = [20, 10];

/** The routes for a split network. They ask no other node, so they also answer on a node that is cut off. */
export function splitRoutes(server: HttpServer, context: RouteContext): void {
  for (const [url, operationId] of routesOf('partition/status', 'partitionStatus'))
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the network partition status, as this node sees it',
          description: 'It asks no other node, and answers at once. A node that runs alone is never cut off.',
          response: { 200: ref(schemas.PartitionSplit) },
        },
      },
      () => splitFields(context),
    );

  for (const [url, operationId] of routesOf('force-minority-mode', 'forceMinorityMode'))
    server.post(
      url,
      {
        config: { errors: ['runs_alone', 'not_ready', 'disk_full'] },
        preValidation: allowNoBody,
        schema: {
          operationId,
          tags,
          summary: 'Turn minority mode on or off',
          description:
            'For this node only, over restarts, also while it is cut off. It hands over what it leads, and leads nothing and accepts no provisional writes until the mode is turned off. Reads go on.',
          body: ref(schemas.MinorityMode),
          response: { 200: ref(schemas.PartitionSplit) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        const { enabled = true } = request.body as Static<typeof schemas.MinorityMode>;
        await context.operator.setMinorityMode(enabled);
        return splitFields(context);
      },
    );
}

function splitFields(context: RouteContext): Static<typeof schemas.PartitionSplit> {
  const { engine, membership, placement } = context;
  const { isPartitioned, isMajority, mode, isInMinorityMode, unheard, exceptions } = placement.split({
    hasLeft: (node) => membership.stateOf(node) === 'left',
    mayBeProvisional: provisionalPartitions(context),
  });
  const listed = exceptions.slice(0, listedMax);
  const spaces = new Map<number, string[]>(listed.map(({ partition }) => [partition, []]));
  for (const { space } of listed.length === 0 ? [] : engine.spaces())
    spaces.get(placement.partitionOf(space))?.push(space);
  return {
    node: engine.nodeId,
    partitioned: isPartitioned,
    is_majority: isMajority,
    ...coordinatorFields(placement),
    mode,
    minority_mode: isInMinorityMode,
    unheard_nodes: [...unheard],
    provisional_writes: engine.status().provisional,
    partitions: listed.map(({ partition, primary, mode: its, obstacle }) => ({
      partition,
      spaces: spaces.get(partition)!.slice(0, spacesMax),
      primary,
      mode: its,
      ...(obstacle !== undefined && { reason: obstacle }),
    })),
    partitions_total: exceptions.length,
  };
}

/** The policy of its spaces decides about a partition, and that of the cluster where this node knows no space. */
function provisionalPartitions({ engine, placement }: RouteContext): SplitFacts['mayBeProvisional'] {
  const inCluster = placement.map()?.policies.partitionPolicy;
  const known = new Map<number, boolean>();
  for (const { space, policy } of engine.spaces()) {
    const partition = placement.partitionOf(space);
    known.set(partition, known.get(partition) === true || (policy.partitionPolicy ?? inCluster) === 'available');
  }
  return (partition) => known.get(partition) ?? inCluster === 'available';
}
