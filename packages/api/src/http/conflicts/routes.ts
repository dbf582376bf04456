import { EngramError, parseMemoryId, parseSpaceId, type MemoryId, type SpaceId } from '@engram/kernel';
import type { Conflict } from '@engram/memory';
import { defaultSpace } from '@engram/memory/internal/node';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { routesOf } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { conflictFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/conflicts';

const tags = ['Cluster'];
/** At most this many conflicts are counted, and resolved by one request. */
const conflictsAtOnce = 1_000;

const spaceOf = ({ memory, others }: Conflict): SpaceId => (memory ?? others[0]!).space;
const idOf = ({ memory, others }: Conflict): MemoryId => (memory ?? others[0]!).id;

export const permissions: RoutePermissions = { clusterConflicts: 'read', resolveConflicts: 'manage' };

export function routes(server: HttpServer, { memoryFor }: RouteContext): void {
  for (const [url, operationId] of routesOf('conflicts', 'clusterConflicts')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'List ids with conflicting memories',
          description:
            'It happens when nodes that did not see each other stored different memories under one id. One of them keeps the id, and the others are kept here until somebody decides about them.',
          querystring: Type.Object(
            {
              space: Type.Optional(Type.String({ description: 'Only conflicts of this space.' })),
              limit: Type.Optional(Type.Integer({ minimum: 1, maximum: conflictsAtOnce, default: 100 })),
              all: Type.Optional(
                Type.Boolean({ default: false, description: 'Whether to list those that are resolved as well.' }),
              ),
            },
            { additionalProperties: false },
          ),
          response: { 200: ref(schemas.Conflicts) },
        },
      },
      async (request) => {
        const { space, limit = 100, all = false } = request.query;
        const which = all ? 'all' : 'open';
        const { conflicts, missingNodes } = await memoryFor(request).listConflicts({
          limit: conflictsAtOnce,
          which,
          space,
        });
        return {
          total: conflicts.length,
          conflicts: conflicts.slice(0, limit).map(conflictFields),
          missing_nodes: [...missingNodes],
        };
      },
    );
  }

  for (const [url, operationId] of routesOf('conflicts/resolve', 'resolveConflicts')) {
    server.post(
      url,
      {
        config: {
          errors: [
            'payload_too_large',
            'unsupported_media_type',
            'precondition_failed',
            'not_primary',
            'unavailable',
            'deadline_exceeded',
            'runs_alone',
          ],
        },
        schema: {
          operationId,
          tags,
          summary: 'Resolve conflicts, or undo a resolution',
          description:
            'One conflict if `id` is given, otherwise all open ones. An id never changes its memory: what is preferred and does not have the id gets one of its own, such as `note.2`. Nothing is forgotten, so `undo` can take a decision back at any time.',
          body: ref(schemas.ConflictResolution),
          response: { 200: ref(schemas.ConflictsResolved) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        const { strategy, id, choice, memory_space: space } = request.body;
        const memory = memoryFor(request);
        const open = () => memory.listConflicts({ limit: conflictsAtOnce, space });
        const resolution = { strategy, ...(choice !== undefined && { choice }) };
        const resolved: Conflict[] = [];
        if (id !== undefined)
          resolved.push(
            await memory.decideConflict(
              space === undefined ? defaultSpace : parseSpaceId(space),
              parseMemoryId(id),
              resolution,
            ),
          );
        else {
          if (strategy === 'manual' || strategy === 'undo')
            throw new EngramError(
              'invalid_argument',
              `strategy ${strategy} is about one conflict, so it needs an id.`,
              {
                hint: 'GET /api/v1/cluster/conflicts lists the ids.',
                details: { field: 'id' },
              },
            );
          for (const conflict of (await open()).conflicts)
            resolved.push(await memory.decideConflict(spaceOf(conflict), idOf(conflict), resolution));
        }
        return {
          resolved: resolved.length,
          remaining: (await open()).conflicts.length,
          conflicts: resolved.map(conflictFields),
        };
      },
    );
  }
}
