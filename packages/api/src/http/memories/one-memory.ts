/** The handlers that the routes by id and by key share. They parse the id themselves, so that a bad one counts as a failed request. */
import type { ListFrom } from '@engram/client';
import { EngramError, type MemoryId } from '@engram/kernel';
import { isSlot, listRange } from '@engram/memory/internal/node';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { withoutVersion } from '@engram/agents/origins';
import { exchangesStating } from '@engram/agents/stating-exchanges';
import type { RouteContext } from '../context.js';
import { spaceOf, writeOptionsOf } from '../fields.js';
import { measured, refuseBody, tellDoubt, tellPrimaries, tellSession } from '../route-helpers.js';
import { durabilityHeader, memoryFields } from './fields.js';

type RequestWith<Query> = FastifyRequest & {
  headers: { 'x-memory-space'?: string };
  query: Query & { space?: string };
};

interface Preview {
  readonly would_forget: string[];
}

export function getOne(
  context: RouteContext,
  request: RequestWith<{ include?: 'embedding' }>,
  reply: FastifyReply,
  id: () => MemoryId,
): Promise<ReturnType<typeof memoryFields>> {
  return measured(context, 'get', async () => {
    const { headers, query } = request;
    const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
    const memory = context.memoryFor(request);
    const found = await memory.get(space, id());
    tellPrimaries(reply, context, [space]);
    return tellDoubt(reply, memory, memoryFields(found, query.include));
  });
}

export function forgetOne(
  context: RouteContext,
  request: RequestWith<{ ack?: Parameters<typeof writeOptionsOf>[0]; dry_run?: boolean }>,
  reply: FastifyReply,
  id: () => MemoryId,
  idempotencyKey?: string,
): Promise<Preview | null> {
  // A DELETE has its options in the query. One in the body would be ignored, and the memory forgotten.
  if (Object.keys(Object(request.body) as object).some((name) => /^dry_?run$/i.test(name)))
    refuseBody(request.body, 'this request', 'Nothing was changed. For a dry run, add dry_run=true to the query.');
  if (request.query.dry_run === true) return previewForget(context, request, reply, id);
  return measured(context, 'forget', async () => {
    const { headers, query } = request;
    const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
    const memory = context.memoryFor(request);
    const { durability, exchanges } = await memory.forget(space, id(), writeOptionsOf(query.ack, idempotencyKey));
    tellSession(reply, memory);
    if (exchanges !== undefined) reply.header('x-engram-exchanges', exchanges);
    reply.code(204).header('x-engram-durability', durabilityHeader(durability));
    return null;
  });
}

/** It only reads. It fails where the forget would find no memory, or somebody else's. */
function previewForget(
  context: RouteContext,
  request: RequestWith<object>,
  reply: FastifyReply,
  parseId: () => MemoryId,
): Promise<Preview> {
  return measured(context, 'get', async () => {
    const space = spaceOf({ header: request.headers['x-memory-space'], query: request.query.space });
    const operations = context.memoryFor(request);
    const id = parseId();
    const found = await unlessForgotten(id, () => operations.get(space, id));
    await operations.checkForget?.(space, id);
    // A repeated forget still takes the exchanges of its memory. Those of a key stay while the key has a later version.
    const isReplacedVersion = found === undefined && withoutVersion(id) !== id;
    const list = async ({ after, limit = 100, match }: ListFrom) =>
      operations.list(space, { limit, embeddings: false, ...(match && { match }), ...listRange(undefined, after) });
    const exchanges = isReplacedVersion ? [] : await exchangesStating({ list }, [id], {});
    return tellDoubt(reply, operations, { would_forget: [...(found ? [found.id] : []), ...exchanges] });
  });
}

/** A forget succeeds for an id that is forgotten already, and for a key without a memory. */
async function unlessForgotten<Found>(id: MemoryId, get: () => Found | Promise<Found>): Promise<Found | undefined> {
  try {
    return await get();
  } catch (error) {
    const isAbsent = error instanceof EngramError && error.code === 'memory_not_found';
    if (isAbsent && (isSlot(id) || error.details['forgotten'] === true)) return undefined;
    throw error;
  }
}
