import { EngramError } from '@engram/kernel';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { allowNoBody } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import * as schemas from '@engram/contract/schemas/purge';

export const permissions: RoutePermissions = { purge: 'operate' };

export function routes(server: HttpServer, { purges }: RouteContext): void {
  server.post(
    '/api/v1/cluster/purge',
    {
      config: { errors: ['precondition_failed'] },
      preValidation: allowNoBody,
      schema: {
        operationId: 'purge',
        tags: ['Cluster'],
        summary: 'Erase forgotten text from the disks of all nodes',
        description:
          'The nodes go on serving. Repeat the request with the `id` of the response while the state is `running`. Backups are not changed.',
        body: ref(schemas.PurgeRequest),
        response: { 200: ref(schemas.Purge) },
      },
    },
    async (request) => {
      rejectCrossOrigin(request);
      if (purges === undefined) throw new EngramError('precondition_failed', 'This node cannot purge.');
      const { id, wait_ms: waitMs = 5_000 } = request.body;
      const report = await purges.run(waitMs, id);
      return { ...report, nodes: [...report.nodes] };
    },
  );
}
