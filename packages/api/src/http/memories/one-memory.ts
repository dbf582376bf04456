/** The handlers that the routes by id and by key share. They parse the id themselves, so that a bad one counts as a failed request. */
import type { MemoryId } from '@engram/kernel';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { RouteContext } from '../context.js';
import { spaceOf, writeOptionsOf } from '../fields.js';
import { measured, tellDoubt, tellPrimaries, tellSession } from '../route-helpers.js';
import { durabilityHeader, memoryFields } from './fields.js';

type RequestWith<Query> = FastifyRequest & {
  headers: { 'x-memory-space'?: string };
  query: Query & { space?: string };
};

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
    tellDoubt(reply, memory);
    tellPrimaries(reply, context, [space]);
    return memoryFields(found, query.include);
  });
}

export function forgetOne(
  context: RouteContext,
  request: RequestWith<{ ack?: Parameters<typeof writeOptionsOf>[0] }>,
  reply: FastifyReply,
  id: () => MemoryId,
  idempotencyKey?: string,
): Promise<null> {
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
