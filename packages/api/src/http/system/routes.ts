import { EngramError } from '@engram/kernel';
import { Type } from 'typebox';
import { clusterWarnings } from '../../health/conditions.js';
import { needsRestart } from '../../health/node-health.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { ErrorAnswer, oneOf, ref } from '@engram/contract/schemas/shared';
import { healthFields, statusFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/system';

const tags = ['System'];

export const permissions: RoutePermissions = {
  livez: 'nothing',
  readyz: 'nothing',
  health: 'monitor',
  systemHealth: 'monitor',
  systemStatus: 'monitor',
  metrics: 'monitor',
  shutdown: 'operate',
};

export function routes(server: HttpServer, context: RouteContext): void {
  const { engine, membership, placement, accountant, metrics } = context;
  const { warnings, models, onShutdownRequested, isStopping, keys } = context;
  const allWarnings = (): string[] => [...warnings(), ...clusterWarnings(membership, placement)];

  server.get(
    '/livez',
    {
      schema: {
        operationId: 'livez',
        tags,
        summary: 'Check liveness',
        description: '503 if only a restart can mend the node, as after an error of its disk.',
        response: {
          200: Type.Object({ alive: Type.Boolean() }, { description: 'The process is running.' }),
          503: ref(ErrorAnswer),
        },
      },
    },
    () => {
      if (!needsRestart(engine.health(), membership, placement)) return { alive: true };
      throw new EngramError('not_ready', 'This node has failed, and only a restart can mend it.', {
        hint: '/health and the log have the reason.',
      });
    },
  );

  server.get(
    '/readyz',
    {
      schema: {
        operationId: 'readyz',
        tags,
        summary: 'Check readiness',
        description:
          'Ready means that the node can be sent requests. A fault that all nodes share, such as a space whose ack level cannot be met, leaves it ready; `service` in the health report names those. 503, with the reasons, while the node stops or has failed, and in a cluster before it belongs to one, whenever it does not reach a majority of it, and while it gets the replicas of a lost disk back.',
        querystring: Type.Object({
          policy: Type.Optional(
            oneOf(
              ['majority', 'available'],
              'The partition policy of the spaces that are written. With `available`, no majority is needed.',
            ),
          ),
        }),
        response: { 200: ref(schemas.Readiness), 503: ref(schemas.Readiness) },
      },
    },
    ({ query }, reply) => {
      const { ready, reasons } = accountant.readiness({ isStopping: isStopping(), policy: query.policy });
      const { filling } = placement;
      reply.code(ready ? 200 : 503);
      // Everybody may ask this, and where keys are wanted the reasons are nobody's business.
      return { ready, reasons: keys ? [] : [...reasons], ...(filling && { replicas_filling: filling.replicas }) };
    },
  );

  for (const [url, operationId] of [
    ['/health', 'health'],
    ['/api/v1/system/health', 'systemHealth'],
  ] as const) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get node health',
          description:
            '200 while it serves, degraded or not; 503 once it has failed, and while it does not reach a majority of its cluster.',
          response: { 200: ref(schemas.Health), 503: ref(schemas.Health) },
        },
      },
      async (request, reply) => {
        const health = healthFields(await accountant.account(), context, request.client);
        reply.code(health.status === 'failed' || health.status === 'no_quorum' ? 503 : 200);
        return { ...health, warnings: allWarnings() };
      },
    );
  }

  server.get(
    '/api/v1/system/status',
    {
      schema: {
        operationId: 'systemStatus',
        tags,
        summary: 'Get the node status',
        response: { 200: ref(schemas.SystemStatus) },
      },
    },
    async (request) => ({
      ...statusFields(await accountant.account(), context, request.client),
      warnings: allWarnings(),
      models: [...models()],
    }),
  );

  server.get(
    '/metrics',
    {
      schema: {
        operationId: 'metrics',
        tags,
        summary: 'Get metrics in the Prometheus text format',
        response: {
          200: {
            description: 'The metrics; docs/metrics.md explains each.',
            content: { 'text/plain': { schema: Type.String() } },
          },
        },
      },
    },
    async (_request, reply) => {
      const text = await metrics.render();
      // The text is sent unchanged, without a schema.
      return reply.type(metrics.contentType).serializer(String).send(text);
    },
  );

  server.post(
    '/api/v1/shutdown',
    {
      schema: {
        operationId: 'shutdown',
        tags,
        summary: 'Stop the node',
        description: 'Responds first. The node then finishes the requests in flight, syncs its store and exits.',
        response: {
          202: Type.Object(
            { status: Type.Literal('shutting_down'), node: Type.String() },
            { description: 'The node is stopping.' },
          ),
        },
      },
    },
    (request, reply) => {
      rejectCrossOrigin(request);
      reply.raw.once('close', onShutdownRequested);
      reply.code(202);
      return { status: 'shutting_down' as const, node: engine.nodeId };
    },
  );
}
