import type { FastifyRequest } from 'fastify';
import { fromClient, type Caller } from '@engram/engine/internal/node';

/**
 * The metadata of a request.
 *
 * @param signal Aborts when the client does not wait for the answer any more. Without it, work that has begun goes on.
 */
export function callerOf({ headers, id, raw }: FastifyRequest, signal?: AbortSignal): Caller {
  return fromClient({
    header(name) {
      const value = headers[name];
      return Array.isArray(value) ? value.join(', ') : value;
    },
    // HTTP has no deadline.
    remainingMs: () => Infinity,
    requestId: id,
    signal,
    isGone: () => raw.socket?.writable === false,
  });
}
