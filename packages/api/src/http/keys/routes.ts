import { EngramError } from '@engram/kernel';
import { Type, type Static } from 'typebox';
import { latestMax } from '../../access/audit-log.js';
import type { KeyAdmin } from '../../access/key-admin.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { allowNoBody } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { fieldsOf, issuedFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/keys';

const tags = ['Keys'];
const KeyParams = Type.Object({ id: Type.String({ description: 'The public part of the key.' }) });
const errors = ['precondition_failed', 'not_ready', 'unavailable', 'deadline_exceeded'] as const;

export const permissions: RoutePermissions = {
  listKeys: 'keys',
  createKey: 'keys',
  rotateKey: 'keys',
  revokeKey: 'keys',
  acceptAudit: 'keys',
  auditLog: 'keys',
};

/** The routes that manage the keys of clients. */
export function routes(server: HttpServer, context: RouteContext): void {
  const { wallClockMs } = context;
  const admin = (): KeyAdmin => context.keys ?? withoutKeys();
  const withoutKeys = (): never => {
    throw new EngramError('precondition_failed', 'Authentication is off on this node, so it has no keys.', {
      hint: 'Set server.auth_mode to "optional" or "keys", and restart the node.',
    });
  };

  server.get(
    '/api/v1/keys',
    {
      config: { errors },
      schema: { operationId: 'listKeys', tags, summary: 'List the keys', response: { 200: ref(schemas.KeyList) } },
    },
    () => ({
      keys: admin()
        .list()
        .map((key) => fieldsOf(key, wallClockMs())),
    }),
  );

  server.post(
    '/api/v1/keys',
    {
      config: { errors: [...errors, 'capacity_exhausted', 'payload_too_large'] },
      schema: {
        operationId: 'createKey',
        tags,
        summary: 'Create a key',
        description: 'Needs `server.auth_mode` of `keys` or `optional`, and a key. Only this answer has the whole key.',
        body: ref(schemas.KeyRequest),
        response: { 201: ref(schemas.NewKey) },
      },
    },
    async (request, reply) => {
      rejectCrossOrigin(request);
      const { name, roles, spaces, expires_in: expiresIn } = request.body as Static<typeof schemas.KeyRequest>;
      const issued = await admin().create({ name, roles, spaces, expiresIn });
      reply.code(201).header('cache-control', 'no-store');
      return issuedFields(issued, wallClockMs());
    },
  );

  server.post(
    '/api/v1/keys/:id/rotate',
    {
      config: { errors: [...errors, 'key_not_found'] },
      preValidation: allowNoBody,
      schema: {
        operationId: 'rotateKey',
        tags,
        summary: 'Rotate the secret of a key',
        description: 'The old secret stays valid for a while, so that no client is refused while it is replaced.',
        params: KeyParams,
        body: ref(schemas.RotateRequest),
        response: { 200: ref(schemas.NewKey) },
      },
    },
    async (request, reply) => {
      rejectCrossOrigin(request);
      const { overlap } = request.body as Static<typeof schemas.RotateRequest>;
      const issued = await admin().rotate(request.params.id, overlap);
      reply.header('cache-control', 'no-store');
      return issuedFields(issued, wallClockMs());
    },
  );

  server.delete(
    '/api/v1/keys/:id',
    {
      config: { errors: [...errors, 'key_not_found'] },
      schema: {
        operationId: 'revokeKey',
        tags,
        summary: 'Revoke a key',
        description: 'It is refused at once by every node that reaches a majority of the cluster.',
        params: KeyParams,
        response: { 200: ref(schemas.KeySummary) },
      },
    },
    async (request) => {
      rejectCrossOrigin(request);
      return fieldsOf(await admin().revoke(request.params.id), wallClockMs());
    },
  );

  server.post(
    '/api/v1/audit/accept',
    {
      config: { errors },
      schema: {
        operationId: 'acceptAudit',
        tags,
        summary: 'Accept the audit log of this node as it is',
        description: 'After you have looked at what `problem` says. Until then every check repeats it.',
        response: { 204: Type.Null({ description: 'The audit log counts as intact.' }) },
      },
    },
    async (request, reply) => {
      rejectCrossOrigin(request);
      await (context.access ?? withoutKeys()).acceptAudit();
      return reply.code(204).send(null);
    },
  );

  server.get(
    '/api/v1/audit',
    {
      config: { errors },
      schema: {
        operationId: 'auditLog',
        tags,
        summary: 'Read the audit log of this node',
        description:
          'Each node records what was asked of it. `problem` says whether the record was changed: every entry contains a hash of the one before, and the cluster remembers the last one.',
        querystring: Type.Object({
          limit: Type.Optional(
            Type.Integer({ minimum: 1, maximum: latestMax, description: 'The latest ones. @default 100' }),
          ),
        }),
        response: { 200: ref(schemas.Audit) },
      },
    },
    async ({ query }) => {
      const access = context.access ?? withoutKeys();
      const { entries: total, latest, problem } = await access.verifyAudit();
      const entries = latest.slice(-(query.limit ?? 100));
      return { node: context.engine.nodeId, total, ...(problem !== undefined && { problem }), entries };
    },
  );
}
