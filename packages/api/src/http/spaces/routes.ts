import { parseSpaceId } from '@engram/kernel';
import type { SpaceSummary } from '@engram/memory';
import { Type } from 'typebox';
import { samplesOf } from '@engram/agents/pattern-samples';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { spaceOf } from '../fields.js';
import { spacesAnswer } from '../long-lists.js';
import { durabilityFields } from '../memories/fields.js';
import { measured, refuseBody, tellDoubt, tellSession, writeErrors } from '../route-helpers.js';
import {
  ConsistencyHeader,
  ReadHeaders,
  ref,
  SessionHeader,
  SpaceParams,
  SpaceQuery,
  tellsPartial,
  tellsSession,
} from '@engram/contract/schemas/shared';
import { missingFields, patternFields, policyOf, spaceFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/spaces';

const tags = ['Spaces'];

export const permissions: RoutePermissions = {
  listSpaces: 'describe',
  getSpace: 'describe',
  listPatterns: 'read',
  runConsolidation: 'read',
  setSpacePolicy: 'manage',
};

export function routes(server: HttpServer, context: RouteContext): void {
  const { engine, memoryFor, placement } = context;
  const fieldsOf = (summary: SpaceSummary) => spaceFields(summary, placement, engine.nodeId);
  server.get(
    '/api/v1/spaces',
    {
      config: { operation: 'spaces', errors: ['not_ready', 'runs_alone'] },
      schema: {
        operationId: 'listSpaces',
        tags,
        summary: 'List the spaces',
        description:
          'The spaces of the whole cluster, from any node. If no replica of a partition can be reached, the response is `partial`, and `missing` lists what it lacks.',
        querystring: schemas.SpacesQuery,
        response: { 200: ref(schemas.SpacesAnswer) },
      },
    },
    (request, reply) =>
      measured(context, 'spaces', async () => {
        const { after = '', limit = Infinity } = request.query;
        // One more shows whether the list goes on.
        const list = await memoryFor(request).listSpaces({ after, limit: limit + 1 });
        const rest = list.spaces.filter(({ space }) => space > after);
        const spaces = rest.slice(0, limit);
        const next = rest.length > limit && { next: spaces.at(-1)!.space };
        return spacesAnswer(reply, spaces, fieldsOf, { ...missingFields(list), ...next });
      }),
  );

  server.get(
    '/api/v1/spaces/:space',
    {
      config: {
        operation: 'spaces',
        errors: ['space_not_found', 'not_primary', 'unavailable', 'copy_behind', 'runs_alone'],
      },
      schema: {
        operationId: 'getSpace',
        tags,
        summary: 'Describe a space',
        headers: Type.Object({ ...SessionHeader, ...ConsistencyHeader }),
        params: SpaceParams,
        response: { 200: { ...ref(schemas.SpaceAnswer), ...tellsPartial } },
      },
    },
    (request, reply) =>
      measured(context, 'spaces', async () => {
        const memory = memoryFor(request);
        const summary = await memory.space(parseSpaceId(request.params.space));
        return tellDoubt(reply, memory, fieldsOf(summary));
      }),
  );

  server.get(
    '/api/v1/consolidations',
    {
      config: {
        operation: 'patterns',
        errors: ['space_not_found', 'not_primary', 'unavailable', 'copy_behind', 'deadline_exceeded', 'runs_alone'],
      },
      schema: {
        operationId: 'listPatterns',
        tags,
        summary: 'Find the patterns of a space',
        description:
          'The topics that keep coming up, the largest first, each with its memories. They are computed from the memories that the space has now. The first request for a space reads all of it and may run into its time limit; the work goes on, and the next request uses it. While a node reads a large space again, after a restart or a failover, or while no replica can be reached, the answer has the largest patterns of the last run, with `age_ms`. A request with a session token for the space waits for current ones.',
        headers: Type.Object(ReadHeaders),
        querystring: schemas.PatternsQuery,
        response: { 200: { ...ref(schemas.PatternsAnswer), ...tellsPartial } },
      },
    },
    (request, reply) =>
      measured(context, 'patterns', async () => {
        const { headers, query } = request;
        const memory = memoryFor(request);
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        let ageMs = 0;
        const patterns = await memory.patterns(space, query.limit ?? 20, { onEarlier: (ms) => (ageMs = ms) });
        // A replica in doubt may still have a memory that was forgotten.
        const isSure = (): boolean => memory.staleReason === undefined;
        const samples = isSure() ? await samplesOf(patterns, async (id) => memory.get(space, id)) : [];
        return tellDoubt(reply, memory, {
          patterns: patterns.map((pattern, at) => ({
            ...patternFields(pattern),
            ...(isSure() && samples[at] && { sample: samples[at] }),
          })),
          age_ms: ageMs,
        });
      }),
  );

  server.post(
    '/api/v1/consolidations/run',
    {
      config: {
        operation: 'patterns',
        errors: ['space_not_found', 'not_primary', 'unavailable', 'copy_behind', 'deadline_exceeded', 'runs_alone'],
      },
      schema: {
        operationId: 'runConsolidation',
        tags,
        summary: 'Update the patterns of a space now',
        description:
          'This also happens at every `consolidation.interval_ms`, once somebody has asked for the patterns of the space. Recalls with `expand=patterns` use what the last run has found.',
        headers: Type.Object(ReadHeaders),
        querystring: Type.Object(SpaceQuery, { additionalProperties: false }),
        response: { 200: { ...ref(schemas.ConsolidationRun), ...tellsPartial } },
      },
    },
    (request, reply) =>
      measured(context, 'patterns', async () => {
        rejectCrossOrigin(request);
        refuseBody(request.body, 'this request', 'Name the space in the query: `?space=notes`.');
        const { headers, query } = request;
        const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
        const began = performance.now();
        const memory = memoryFor(request);
        const patterns = await memory.patterns(space, 1_000, { current: true });
        const tookMs = Math.round(performance.now() - began);
        return tellDoubt(reply, memory, { memory_space: space, patterns: patterns.length, took_ms: tookMs });
      }),
  );

  server.put(
    '/api/v1/spaces/:space',
    {
      config: {
        operation: 'set_space_policy',
        errors: ['payload_too_large', 'unsupported_media_type', 'capacity_exhausted', ...writeErrors],
      },
      schema: {
        operationId: 'setSpacePolicy',
        tags,
        summary: 'Set the policy of a space',
        description: 'Replaces the whole policy, and makes the space when it is new.',
        params: SpaceParams,
        body: ref(schemas.SpacePolicy),
        response: { 200: { ...ref(schemas.SpaceSet), ...tellsSession } },
      },
    },
    (request, reply) =>
      measured(context, 'set_space_policy', async () => {
        const memory = memoryFor(request);
        const { summary, durability } = await memory.setSpacePolicy(
          parseSpaceId(request.params.space),
          policyOf(request.body),
        );
        tellSession(reply, memory);
        return { ...fieldsOf(summary), durability: durabilityFields(durability) };
      }),
  );
}
