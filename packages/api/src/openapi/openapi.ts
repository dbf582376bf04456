import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import { errorStatus } from '@engram/rpc';
import swagger from '@fastify/swagger';
import swaggerUi from '@fastify/swagger-ui';
import type { FastifySchema, RouteOptions } from 'fastify';
import { rolesWith } from '@engram/contract/roles';
import { permissionOf } from '../http/resources.js';
import type { HttpServer } from '../http/context.js';
import { ErrorAnswer, ref } from '@engram/contract/schemas/shared';
import { docsPolicy, docsTheme } from './docs-theme.js';
import { setExamples } from './examples.js';

/** Every request can fail with these errors, so the routes do not list them. */
const commonErrors: readonly ErrorCode[] = ['invalid_argument', 'unknown_field', 'host_not_allowed', 'internal'];
/** Routes that need a key can fail with these as well. */
const keyErrors: readonly ErrorCode[] = ['unauthenticated', 'forbidden'];
/** A body is read with every method but GET and HEAD, even where the route needs none. */
const bodyErrors: readonly ErrorCode[] = ['payload_too_large', 'unsupported_media_type', 'overloaded'];

/**
 * Builds the OpenAPI document from the schemas of the routes. Serves it at `/api/v1/openapi.json` and renders it at
 * `/docs` from files that come with the server. Must be called before the routes are added.
 */
export function publishOpenApi(server: HttpServer, version: string): void {
  server.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Engram',
        version,
        description:
          'Memories over HTTP. Every error has the same shape; decide by its `code`, and show its `hint` to people. A request may have an id in the header `X-Request-Id`, of 1 to 128 printable characters; otherwise the node makes one. The answer has it in the same header, and it leads to the request in the logs of all nodes.',
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      servers: [{ url: '/' }],
      tags: [
        { name: 'Memory', description: 'Store, read, list and forget.' },
        { name: 'Recall', description: 'Search memories by a cue.' },
        { name: 'Spaces', description: 'Memories live in spaces.' },
        { name: 'Cluster', description: 'Nodes and their health.' },
        { name: 'Keys', description: 'API keys and roles.' },
        { name: 'System', description: 'Health and status of the node.' },
      ],
      components: {
        securitySchemes: {
          key: {
            type: 'http',
            scheme: 'bearer',
            description:
              'A key that `engram keys create` made. Needed where `server.auth_mode` is `keys`; other nodes answer without one.',
          },
        },
      },
    },
    refResolver: {
      buildLocalReference: (json, _base, _fragment, index) =>
        typeof json['$id'] === 'string' ? json['$id'] : `schema-${index}`,
    },
    transform: ({ schema, url, route }) => ({ schema: withErrors(schema, route), url }),
    transformObject(documents) {
      const { openapiObject } = documents as Extract<typeof documents, { openapiObject: unknown }>;
      setExamples(openapiObject);
      return openapiObject;
    },
  });
  server.register(swaggerUi, {
    routePrefix: '/docs',
    staticCSP: docsPolicy,
    theme: docsTheme,
    transformSpecification: (document) => ({ ...document, paths: withoutAliases(document['paths']) }),
    uiConfig: {
      // By default, the page asks a server on the internet to validate the document.
      validatorUrl: null as never,
      deepLinking: true,
      layout: 'BaseLayout',
      defaultModelsExpandDepth: 0,
      tryItOutEnabled: true,
      // This runs in the browser. MCP wants both types, and a form offers one at a time.
      requestInterceptor: (request) => {
        if (/\/mcp(\?|$)/.test(request['url'])) request['headers'].accept = 'application/json, text/event-stream';
        return request;
      },
    },
  });
  // The page offers the document as YAML too, which would need another package.
  server.addHook('onRequest', (request, _reply, done) =>
    done(
      request.routeOptions.url === '/docs/yaml'
        ? new EngramError('route_not_found', 'the document is not available as YAML', { hint: 'Use /openapi.json.' })
        : undefined,
    ),
  );
  server.register(async (scope) => {
    let document: string | undefined;
    // Tools look for the document at the second path first.
    for (const [url, operationId] of [
      ['/api/v1/openapi.json', 'openapi'],
      ['/openapi.json', 'openapiAlias'],
    ] as const) {
      scope.get(
        url,
        {
          schema: {
            operationId,
            tags: ['System'],
            summary: 'Get this OpenAPI document',
            response: { 200: { type: 'object', description: 'An OpenAPI 3.1 document.', additionalProperties: true } },
          },
        },
        (_request, reply) => {
          document ??= JSON.stringify(server.swagger());
          void reply.type('application/json; charset=utf-8').serializer(String).send(document);
        },
      );
    }
  });
}

/** A second path of a route would only make the page longer and slower. */
function withoutAliases(paths: Record<string, Record<string, { readonly operationId: string }>>): typeof paths {
  const named = Object.entries(paths).filter(([, methods]) =>
    Object.values(methods).some(({ operationId }) => !operationId.endsWith('Alias')),
  );
  return Object.fromEntries(named);
}

/**
 * Documents the error responses of a route. The shared table of statuses maps the error codes of the route to
 * statuses.
 */
function withErrors(schema: FastifySchema, route: RouteOptions): FastifySchema {
  if (schema?.hide) return schema;
  const permission = permissionOf((schema as { readonly operationId: string }).operationId) ?? 'nothing';
  const needsKey = permission !== 'nothing';
  const byStatus = new Map<number, ErrorCode[]>();
  const readsBody = [route.method].flat().some((method) => method !== 'GET' && method !== 'HEAD');
  for (const code of new Set([
    ...commonErrors,
    ...(needsKey ? keyErrors : []),
    ...(route.config?.errors ?? []),
    ...(readsBody ? bodyErrors : []),
    ...(route.config?.operation ? (['overloaded'] as const) : []),
  ])) {
    const { http } = errorStatus[code];
    byStatus.set(http, [...(byStatus.get(http) ?? []), code]);
  }
  const documented = [...byStatus].map(([status, codes]) => {
    const description = codes.map((code) => `\`${code}\`: ${errorCodes[code].meaning}`).join('\n\n');
    return [status, { description, content: { 'application/json': { schema: ref(ErrorAnswer) } } }] as const;
  });
  const { description = '' } = schema as { readonly description?: string };
  const allowed = needsKey && {
    security: [{ key: [] }],
    description: `${description}${description && '\n\n'}Roles: ${rolesWith(permission).join(', ')}.`,
  };
  return {
    ...schema,
    ...allowed,
    response: { ...Object.fromEntries(documented), ...(schema?.response as object | undefined) },
  };
}
