import type { FastifyReply, FastifyRequest } from 'fastify';

/** For routes whose body is optional: a missing one counts as an empty one. */
export function allowNoBody(request: FastifyRequest, _reply: FastifyReply, done: () => void): void {
  request.body ??= {};
  done();
}
