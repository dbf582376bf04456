/** Reads and forgets by key. The key is in the query, because clients and proxies rewrite `/` and `..` in a path. */
import { slotOfKey } from '@engram/memory/internal/node';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { forgetOne, getOne } from '../memories/one-memory.js';
import { DryRunQuery, ForgetPreview, IncludeQuery, Key, Memory } from '@engram/contract/schemas/memories';
import { writeErrors } from '../route-helpers.js';
import {
  AckQuery,
  closed,
  IdempotencyHeader,
  ReadHeaders,
  ref,
  RoutingHeaders,
  SessionHeader,
  SpaceHeader,
  SpaceQuery,
  tellsPartial,
  tellsSession,
} from '@engram/contract/schemas/shared';

const tags = ['Memory'];

export const permissions: RoutePermissions = { getByKey: 'read', forgetByKey: 'write' };

export function routes(server: HttpServer, context: RouteContext): void {
  server.get(
    '/api/v1/keyed-memory',
    {
      config: {
        operation: 'get',
        shortPath: 'read',
        errors: ['space_not_found', 'memory_not_found', 'not_primary', 'unavailable', 'copy_behind', 'runs_alone'],
      },
      schema: {
        operationId: 'getByKey',
        tags,
        summary: 'Read the memory of a key',
        description: 'Its id is its version. `POST /api/v1/memory` with `key` puts one.',
        headers: Type.Object(ReadHeaders),
        querystring: Type.Object({ key: Key, ...SpaceQuery, ...IncludeQuery }, closed),
        response: { 200: { ...ref(Memory), ...tellsPartial } },
      },
    },
    (request, reply) => getOne(context, request, reply, () => slotOfKey(request.query.key)),
  );

  server.delete(
    '/api/v1/keyed-memory',
    {
      config: {
        operation: 'forget',
        errors: [
          'space_not_found',
          'idempotency_conflict',
          'capacity_exhausted',
          'precondition_failed',
          ...writeErrors,
        ],
      },
      schema: {
        operationId: 'forgetByKey',
        tags,
        summary: 'Forget the memory of a key',
        description:
          'No earlier value comes back, and the key can be put again. A key without a memory answers the same.',
        headers: Type.Object({
          ...SpaceHeader,
          'idempotency-key': IdempotencyHeader['idempotency-key'],
          ...RoutingHeaders,
          ...SessionHeader,
        }),
        querystring: Type.Object({ key: Key, ...SpaceQuery, ...AckQuery, ...DryRunQuery }, closed),
        response: {
          200: { ...ref(ForgetPreview), ...tellsPartial },
          204: Type.Null({ description: 'The key has no memory.', ...tellsSession }),
        },
      },
    },
    (request, reply) =>
      forgetOne(context, request, reply, () => slotOfKey(request.query.key), request.headers['idempotency-key']),
  );
}
