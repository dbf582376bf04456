import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { durabilityFields, filterOf } from '../memories/fields.js';
import { measured, refuseBody, tellSession, writeErrors } from '../route-helpers.js';
import { closed, ref, SpaceParams, tellsSession } from '@engram/contract/schemas/shared';
import * as schemas from '@engram/contract/schemas/erasure';

const tags = ['Spaces'];
const errors = ['space_not_found', ...writeErrors] as const;

export const permissions: RoutePermissions = { forgetMatching: 'write', deleteSpace: 'manage' };

export function routes(server: HttpServer, context: RouteContext): void {
  server.post(
    '/api/v1/spaces/:space/forget',
    {
      config: { operation: 'forget_matching', errors: [...errors, 'payload_too_large', 'unsupported_media_type'] },
      schema: {
        operationId: 'forgetMatching',
        tags,
        summary: 'Count or forget the memories that match a filter',
        description:
          'One request is one step of at most 100 memories. Repeat it with `next` as `cursor` until there is none; a step may match nothing and still have a next one. Any node continues from a cursor, and a step can be repeated.',
        params: SpaceParams,
        // A filter in the query would be ignored, and the one in the body would match more.
        querystring: Type.Object({}, closed),
        body: ref(schemas.ForgetMatching),
        response: { 200: { ...ref(schemas.ForgottenStep), ...tellsSession } },
      },
    },
    (request, reply) =>
      measured(context, 'forget_matching', async () => {
        rejectCrossOrigin(request);
        const { tag, confirm = false, cursor } = request.body;
        const memory = context.memoryFor(request);
        const { matched, next, missingNodes, durability } = await memory.erasure.forgetMatching(
          parseSpaceId(request.params.space),
          {
            ...filterOf(request.body),
            ...(tag !== undefined && { tag }),
            ...(cursor !== undefined && { cursor: parseMemoryId(cursor) }),
            confirm,
          },
        );
        tellSession(reply, memory);
        return {
          matched,
          forgotten: confirm ? matched : 0,
          ...(next !== undefined && { next }),
          missing_nodes: [...missingNodes],
          ...(durability && { durability: durabilityFields(durability) }),
        };
      }),
  );

  server.delete(
    '/api/v1/spaces/:space',
    {
      config: { operation: 'delete_space', errors: [...errors, 'precondition_failed'] },
      schema: {
        operationId: 'deleteSpace',
        tags,
        summary: 'Delete a space',
        description:
          'Removes its memories, conflicts and policy for good. Its name and ids can be used again, and `default` is emptied. Deleting it again succeeds again. It needs a majority of the replicas, and a finalized upgrade to format 2.',
        params: SpaceParams,
        querystring: schemas.DeleteSpaceQuery,
        response: { 200: { ...ref(schemas.DeletedSpace), ...tellsSession } },
      },
    },
    (request, reply) =>
      measured(context, 'delete_space', async () => {
        // A filter or `dry_run` in a body would be ignored, and the whole space deleted.
        refuseBody(
          request.body,
          'this request',
          'To forget only some memories, use POST /api/v1/spaces/{space}/forget.',
        );
        const { dry_run: dryRun = false, generation } = request.query;
        const [memory, space] = [context.memoryFor(request), parseSpaceId(request.params.space)];
        const { durability, ...deleted } = await memory.erasure.deleteSpace(space, {
          dryRun,
          ...(generation !== undefined && { generation }),
        });
        tellSession(reply, memory);
        return { space, deleted: !dryRun, ...deleted, ...(durability && { durability: durabilityFields(durability) }) };
      }),
  );
}
