import type { FastifyReply } from 'fastify';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { pageRoutes, sendPage } from './page.js';

const links = { docs: '/docs', openapi: '/openapi.json', ready: '/readyz', metrics: '/metrics' } as const;

export const permissions: RoutePermissions = { root: 'nothing' };

/** The page for people, and the entry for programs that know only the address. */
export function routes(server: HttpServer, { engine, primaries }: RouteContext): void {
  const Root = Type.Object(
    {
      name: Type.Literal('engram'),
      version: Type.String(),
      node: Type.String(),
      fingerprint: Type.Optional(
        Type.String({ description: 'Identifies this node of this cluster, as in the header `X-Engram-Primary`.' }),
      ),
      links: Type.Record(Type.String(), Type.String()),
    },
    { description: 'The name and version of the server, and its main routes.' },
  );
  server.get(
    '/',
    {
      schema: {
        operationId: 'root',
        tags: ['System'],
        summary: 'Describe the service and its links',
        response: {
          200: {
            description:
              'The page of the node if `Accept` names HTML, as browsers do. Otherwise text, or JSON if it names that.',
            content: {
              'application/json': { schema: Root },
              'text/plain': { schema: Type.String() },
              'text/html': { schema: Type.String() },
            },
          },
        },
      },
    },
    (request, reply) => {
      const { version, nodeId } = engine;
      const { accept = '' } = request.headers;
      reply.header('vary', 'accept');
      if (accept.includes('text/html')) return sendPage(reply as FastifyReply, 'html') as never;
      const { fingerprint } = primaries;
      if (accept.includes('json'))
        return { name: 'engram' as const, version, node: nodeId, ...(fingerprint && { fingerprint }), links };
      reply.type('text/plain; charset=utf-8').serializer(String);
      return `Engram ${version}, node ${nodeId}\n\n${Object.entries(links)
        .map(([name, path]) => `  ${name.padEnd(8)} ${path}\n`)
        .join('')}`;
    },
  );
  pageRoutes(server);
}
