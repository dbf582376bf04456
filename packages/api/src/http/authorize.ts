import { assert } from '@engram/kernel/internal/core';
import type { FastifyRequest, RouteOptions } from 'fastify';
import type { Access } from '../access/access.js';
import type { AuditAction } from '../access/audit-log.js';
import type { Client } from '../access/client.js';
import type { Permission } from '@engram/contract/roles';
import type { HttpServer } from './context.js';
import { permissionOf } from './resources.js';

declare module 'fastify' {
  interface FastifyRequest {
    /** Who sent the request. Undefined where everybody may do everything, and on open routes. */
    client?: Client | undefined;
  }
}

/** Sets the client of the request, and records a refusal. @throws EngramError as `Access.clientOf`, and `forbidden` */
export function mustBeAllowed(access: Access, request: FastifyRequest, permission: Permission): void {
  request.client = access.clientOf(request.headers.authorization);
  if (!request.client.may(permission)) access.audit.refused({ ...actionOf(request), result: 'forbidden' }, permission);
  request.client.mustBeAllowed(permission);
}

/**
 * Requires a permission of each route, and records what clients administer. Must be called before the routes are added.
 *
 * @param access Undefined where everybody may do everything.
 */
export function auditRoutes(server: HttpServer, access: Access | undefined): void {
  // Checked without keys as well, so that no test server can have a route without a permission.
  server.addHook('onRoute', ({ schema, url }) => {
    const id = operationIdOf(schema);
    assert(id === undefined || permissionOf(id) !== undefined, 'every route has a permission', {
      operationId: id,
      url,
    });
  });
  if (access === undefined) return;
  server.decorateRequest('client', undefined);
  // Nothing is administered before it is recorded. What concerns single spaces is recorded with the operation.
  server.addHook('preHandler', async (request) => {
    if (isRecorded(request)) await access.audit.record({ ...actionOf(request), result: 'begun' });
  });
  server.addHook('onResponse', (request, reply, done) => {
    const { statusCode } = reply;
    // Refused requests are recorded above.
    if (isRecorded(request) && statusCode !== 401 && statusCode !== 403)
      access.audit.follow({ ...actionOf(request), result: statusCode < 400 ? 'done' : `failed with ${statusCode}` });
    done();
  });
}

/** Undefined for the pages of the documentation, which everybody may read. */
export function operationIdOf(schema: RouteOptions['schema']): string | undefined {
  return (schema as { readonly operationId?: string } | undefined)?.operationId;
}

function isRecorded({ method, client, routeOptions }: FastifyRequest): boolean {
  const id = operationIdOf(routeOptions.schema)?.replace(/Alias$/, '') ?? '';
  const permission = client && permissionOf(id);
  const isRead = method === 'GET' || method === 'HEAD';
  // Whoever reads a backup reads every memory.
  return permission === 'keys' || (permission === 'operate' && (!isRead || id === 'readBackup'));
}

function actionOf({ client, id, url, routeOptions }: FastifyRequest): Omit<AuditAction, 'result'> {
  return {
    key: client?.id || '-',
    ...(client && { name: client.name }),
    what: operationIdOf(routeOptions.schema) ?? '-',
    // The query may contain private text.
    path: url.split('?', 1)[0]!,
    request: id,
  };
}
