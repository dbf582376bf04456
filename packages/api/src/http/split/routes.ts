import type { Static } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { allowNoBody, routesOf } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { splitFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/split';

const tags = ['Cluster'];

export const permissions: RoutePermissions = { partitionStatus: 'operate', forceMinorityMode: 'operate' };

/** The routes for a split network. They ask no other node, so they also answer on a node that is cut off. */
export function routes(server: HttpServer, context: RouteContext): void {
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
            'Needs a cluster. For this node only, over restarts, also while it is cut off. It hands over what it leads, and leads nothing and accepts no provisional writes until the mode is turned off. Reads go on.',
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
