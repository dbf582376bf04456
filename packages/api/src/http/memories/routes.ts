import { parseMemoryId } from '@engram/kernel';
import { listRange, withCondition } from '@engram/memory/internal/node';
import { Type } from 'typebox';
import { historyOf, versionsMax } from '@engram/agents/history';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { spaceOf, writeOptionsOf } from '../fields.js';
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
  tellsSessionAndPrimary,
} from '@engram/contract/schemas/shared';
import { refuseComparisons } from '../../metadata-filter.js';
import { draftOf, filterIn, filterOf, memoryFields, storedFields } from './fields.js';
import { forgetOne, getOne } from './one-memory.js';
import { listMarkably } from './markable-page.js';
import * as schemas from '@engram/contract/schemas/memories';

const tags = ['Memory'];

export const permissions: RoutePermissions = {
  storeMemory: 'write',
  listMemories: 'read',
  getMemory: 'read',
  getMemoryHistory: 'read',
  forgetMemory: 'write',
};

export function routes(server: HttpServer, context: RouteContext): void {
  const { memoryFor } = context;

  server.post(
    '/api/v1/memory',
    {
      config: {
        operation: 'store',
        shortPath: 'json',
        errors: [
          'payload_too_large',
          'unsupported_media_type',
          'id_conflict',
          'id_forgotten',
          'idempotency_conflict',
          'version_conflict',
          'precondition_failed',
          'embedding_dimension_mismatch',
          'capacity_exhausted',
          ...writeErrors,
        ],
      },
      schema: {
        operationId: 'storeMemory',
        tags,
        summary: 'Store a memory',
        description:
          'Answers once the memory is durable. Storing the same id with the same content again answers the stored memory with 200; other content under a known id is refused. With `key`, it replaces the memory of that key.',
        headers: Type.Object({
          ...SpaceHeader,
          ...IdempotencyHeader,
          ...RoutingHeaders,
          ...SessionHeader,
        }),
        querystring: Type.Object(
          { ...SpaceQuery, ...AckQuery, ...schemas.IncludeQuery, ...schemas.IfVersionQuery },
          closed,
        ),
        body: ref(schemas.MemoryDraft),
        response: {
          201: { ...ref(schemas.StoredMemory), ...tellsSessionAndPrimary },
          200: { ...ref(schemas.StoredMemory), ...tellsSessionAndPrimary },
        },
      },
    },
    (request, reply) =>
      measured(context, 'store', async () => {
        const { headers, query, body } = request;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space, body: body.memory_space });
        const memory = memoryFor(request);
        const options = withCondition(writeOptionsOf(query.ack, headers['idempotency-key']), query.if_version);
        const result = await memory.store(draftOf(body, space), options);
        tellSession(reply, memory);
        tellPrimaries(reply, context, [space]);
        reply.code(result.outcome === 'stored' ? 201 : 200);
        return storedFields(result, query.include);
      }),
  );

  server.get(
    '/api/v1/memory',
    {
      config: {
        operation: 'list',
        errors: [
          'space_not_found',
          'not_primary',
          'unavailable',
          'copy_behind',
          'runs_alone',
          'capacity_exhausted',
          'precondition_failed',
        ],
      },
      schema: {
        operationId: 'listMemories',
        tags,
        summary: 'List the memories of a space',
        description:
          'A bare array, by default in the order of ids; ULIDs are in the order of storing. The header `Link` with `rel="next"` leads to the next page; without it this was the last. A page may be short and still have a next one, and even empty while the space lacks its index. Each memory of a page that may be stale has `partial`. An empty page cannot say so, and gets 503 instead, unless the caller reads `X-Engram-Partial` and sends `Accept: application/json; partial=header`.',
        headers: Type.Object(ReadHeaders),
        querystring: schemas.ListQuery,
        response: {
          200: {
            ...Type.Array(ref(schemas.ListedMemory), { description: 'One page of memories.' }),
            ...tellsPartial,
          },
        },
      },
    },
    (request, reply) =>
      measured(context, 'list', async () => {
        const { headers, query } = request;
        const { tag, after, before, metadata, match, limit = 100, order, cursor, include } = query;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        const { memory, memories, superseded, next } = await listMarkably(context, request, space, {
          limit,
          embeddings: include === 'embedding',
          ...filterOf(filterIn(query)),
          ...(tag === undefined ? {} : { tag }),
          ...listRange(order, cursor),
        });
        if (memories.length === 0 && (cursor ?? next) === undefined) refuseComparisons(metadata);
        const mark = tellDoubt(reply, memory, {});
        tellPrimaries(reply, context, [space]);
        if (next !== undefined)
          reply.header(
            'link',
            nextPage({ space, limit, tag, after, before, metadata, match, include, order, cursor: next }),
          );
        const marked = new Set(superseded);
        return memories.map((memory) => {
          const fields = Object.assign(memoryFields(memory, include), mark);
          return marked.has(memory.id) ? { ...fields, superseded: true } : fields;
        });
      }),
  );

  server.get(
    '/api/v1/memory/:id',
    {
      config: {
        operation: 'get',
        shortPath: 'read',
        errors: ['space_not_found', 'memory_not_found', 'not_primary', 'unavailable', 'copy_behind', 'runs_alone'],
      },
      schema: {
        operationId: 'getMemory',
        tags,
        summary: 'Read a memory',
        headers: Type.Object(ReadHeaders),
        params: schemas.IdParams,
        querystring: Type.Object({ ...SpaceQuery, ...schemas.IncludeQuery }, closed),
        response: { 200: { ...ref(schemas.Memory), ...tellsPartial } },
      },
    },
    (request, reply) => getOne(context, request, reply, () => parseMemoryId(request.params.id)),
  );

  server.get(
    '/api/v1/memory/:id/history',
    {
      config: {
        operation: 'get',
        errors: ['space_not_found', 'memory_not_found', 'not_primary', 'unavailable', 'copy_behind', 'runs_alone'],
      },
      schema: {
        operationId: 'getMemoryHistory',
        tags,
        summary: 'Read the versions of a memory',
        description: `Follows \`engram.supersedes\` in the metadata in both directions, to at most ${versionsMax} versions.`,
        headers: Type.Object(ReadHeaders),
        params: schemas.IdParams,
        querystring: Type.Object(SpaceQuery, closed),
        response: { 200: { ...ref(schemas.History), ...tellsPartial } },
      },
    },
    (request, reply) =>
      measured(context, 'get', async () => {
        const { headers, query, params } = request;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        const memory = memoryFor(request);
        const { memories, missing } = await historyOf(memory, space, parseMemoryId(params.id));
        tellPrimaries(reply, context, [space]);
        const versions = memories.map((version) => memoryFields(version, undefined));
        return tellDoubt(reply, memory, { memories: versions, missing: [...missing] });
      }),
  );

  server.delete(
    '/api/v1/memory/:id',
    {
      config: {
        operation: 'forget',
        errors: ['space_not_found', 'memory_not_found', ...writeErrors],
      },
      schema: {
        operationId: 'forgetMemory',
        tags,
        summary: 'Forget a memory',
        description:
          'For good: the content goes, a tombstone stays, and the id cannot be stored again. Forgetting it again answers the same. A replaced version of a key is forgotten already, and the key keeps its value. The header `X-Engram-Durability` says how safe it is. `X-Engram-Exchanges` counts the exchanges of chats that had stored it and went with it, if any did.',
        headers: Type.Object({ ...SpaceHeader, ...RoutingHeaders, ...SessionHeader }),
        params: schemas.IdParams,
        querystring: Type.Object({ ...SpaceQuery, ...AckQuery, ...schemas.DryRunQuery }, closed),
        response: {
          200: { ...ref(schemas.ForgetPreview), ...tellsPartial },
          204: Type.Null({ description: 'It is forgotten.', ...tellsSession }),
        },
      },
    },
    (request, reply) => forgetOne(context, request, reply, () => parseMemoryId(request.params.id)),
  );
}

function nextPage(query: Readonly<Record<string, string | readonly string[] | number | undefined>>): string {
  const given = Object.entries(query).flatMap(([key, values = []]) =>
    [values].flat().map((value): [string, string] => [key, String(value)]),
  );
  return `</api/v1/memory?${new URLSearchParams(given).toString()}>; rel="next"`;
}
