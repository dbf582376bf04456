/** Reads and forgets by key. The key is in the query, because clients and proxies rewrite `/` and `..` in a path. */
import { slotOfKey } from '@engram/memory/internal/node';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { spaceOf, writeOptionsOf } from '../fields.js';
import { durabilityHeader, memoryFields } from '../memories/fields.js';
import { IncludeQuery, Key, Memory } from '../memories/schemas.js';
import { measured, tellDoubt, tellPrimaries, tellSession, writeErrors } from '../route-helpers.js';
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
} from '../schemas.js';

const tags = ['Memory'];

export const permissions: RoutePermissions = { getByKey: 'read', forgetByKey: 'write' };

export function routes(server: HttpServer, context: RouteContext): void {
  server.get(
    '/api/v1/keyed-memory',
    {
      config: {
        operation: 'get',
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
    (request, reply) =>
      measured(context, 'get', async () => {
        const { headers, query } = request;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        const memory = context.memoryFor(request);
        const found = await memory.get(space, slotOfKey(query.key));
        tellDoubt(reply, memory);
        tellPrimaries(reply, context, [space]);
        return memoryFields(found, query.include);
      }),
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
        querystring: Type.Object({ key: Key, ...SpaceQuery, ...AckQuery }, closed),
        response: { 204: Type.Null({ description: 'The key has no memory.', ...tellsSession }) },
      },
    },
    (request, reply) =>
      measured(context, 'forget', async () => {
        const { headers, query } = request;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        const memory = context.memoryFor(request);
        const options = writeOptionsOf(query.ack, headers['idempotency-key']);
        const { durability } = await memory.forget(space, slotOfKey(query.key), options);
        tellSession(reply, memory);
        reply.code(204).header('x-engram-durability', durabilityHeader(durability));
        return null;
      }),
  );
}
