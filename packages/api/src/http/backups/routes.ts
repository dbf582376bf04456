import type { Backups, Restores } from '@engram/backup/node';
import { EngramError, type ErrorCode } from '@engram/kernel';
import { Type } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { allowNoBody, routesOf } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { backupFields, restoreFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/backups';

const tags = ['Backups'];
const errors: readonly ErrorCode[] = ['precondition_failed', 'disk_full', 'unavailable'];
/** The largest piece of a file in one answer. */
const pieceBytesMax = 4 * 2 ** 20;
/** A client sends about a megabyte at once. An id in conflict can have several large memories. */
const restoreBytesMax = 16 * 2 ** 20;
const binary = 'application/octet-stream';

export const permissions: RoutePermissions = {
  createBackup: 'operate',
  listBackups: 'operate',
  backupStatus: 'operate',
  removeBackup: 'operate',
  readBackup: 'operate',
  restore: 'operate',
  restoreOperations: 'operate',
};

/** The routes for backups and restores. A node has only those backups that it was asked for. */
export function routes(server: HttpServer, context: RouteContext): void {
  snapshotRoutes(server, context);
  restoreRoutes(server, context);
}

function snapshotRoutes(server: HttpServer, context: RouteContext): void {
  const backups = (): Backups => available(context.backups);

  for (const [url, operationId] of routesOf('backup/snapshot', 'createBackup'))
    server.post(
      url,
      {
        config: { errors },
        preValidation: allowNoBody,
        schema: {
          operationId,
          tags,
          summary: 'Take a consistent backup of the cluster',
          description:
            'Needs `backup.directory` on the node that is asked, and is written there. Writes go on meanwhile. One at a time.',
          body: ref(schemas.NewBackup),
          response: { 202: ref(schemas.Backup) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        const { description = '' } = request.body;
        const status = await backups().create(description);
        reply.code(202);
        return backupFields(status);
      },
    );

  for (const [url, operationId] of routesOf('backup/snapshots', 'listBackups'))
    server.get(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'List the backups on this node',
          response: { 200: ref(schemas.BackupList) },
        },
      },
      async () => ({ snapshots: (await backups().list()).map(backupFields) }),
    );

  for (const [url, operationId] of routesOf('backup/snapshot/:id/status', 'backupStatus'))
    server.get(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Get the progress of a backup',
          params: schemas.BackupParams,
          response: { 200: ref(schemas.Backup) },
        },
      },
      async ({ params }) => backupFields(await backups().status(params.id)),
    );

  for (const [url, operationId] of routesOf('backup/snapshot/:id', 'removeBackup'))
    server.delete(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Remove a backup',
          description: 'One that is being made is stopped first.',
          params: schemas.BackupParams,
          response: { 204: Type.Null({ description: 'The backup is deleted.' }) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        await backups().remove(request.params.id);
        return reply.code(204).send(null);
      },
    );

  for (const [url, operationId] of routesOf('backup/snapshot/:id/files/:file', 'readBackup'))
    server.get(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Read a file of a backup',
          description: `At most ${pieceBytesMax / 2 ** 20} MiB at once. An empty answer is the end of the file.`,
          params: schemas.BackupFileParams,
          querystring: Type.Object({
            from: Type.Optional(Type.Integer({ minimum: 0, description: 'The first byte. 0 without it.' })),
          }),
          produces: [binary],
          response: { 200: Type.Unsafe<Buffer>({ type: 'string', format: 'binary', description: 'The bytes.' }) },
        },
      },
      async ({ params, query }, reply) =>
        reply.type(binary).send(await backups().read(params.id, params.file, query.from ?? 0, pieceBytesMax)),
    );
}

function restoreRoutes(server: HttpServer, context: RouteContext): void {
  const restores = (): Restores => available(context.restores);

  for (const [url, operationId] of routesOf('restore', 'restore'))
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Begin, continue or end the restore of a backup',
          description:
            'Needs the id of a backup, and a cluster without data. `engram restore` does all of it: it checks the backup, begins, sends the parts in order, and ends.',
          body: ref(schemas.RestoreRequest),
          response: { 200: ref(schemas.Restore) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        const { snapshot_id: backup, to, parts_done: partsDone, done = false, written } = request.body;
        return restoreFields(
          partsDone === undefined
            ? await restores().begin(backup, to, () => context.memoryFor(request).listSpaces({}))
            : await restores().advance(backup, partsDone, done, written),
        );
      },
    );

  // Only these routes read binary bodies.
  server.register(async (scope: HttpServer) => {
    scope.removeContentTypeParser('application/json');
    scope.addContentTypeParser(
      binary,
      { parseAs: 'buffer', bodyLimit: restoreBytesMax },
      async (_: unknown, body: Buffer) => body,
    );
    for (const [url, operationId] of routesOf('restore/:id/operations', 'restoreOperations'))
      scope.post(
        url,
        {
          bodyLimit: restoreBytesMax,
          config: { errors },
          schema: {
            operationId,
            tags,
            summary: 'Upload operations of a backup to restore',
            description: 'Pieces are sent in order, one after the other. Sending one again does no harm.',
            consumes: [binary],
            params: schemas.BackupParams,
            response: { 200: ref(schemas.Restored) },
          },
        },
        async (request) => {
          rejectCrossOrigin(request);
          if (!Buffer.isBuffer(request.body))
            throw new EngramError('unsupported_media_type', `The body must be ${binary}: whole frames of a part.`, {
              hint: `Send ${binary}.`,
            });
          const lowered = await restores().apply(request.params.id, request.body);
          return { status: 'stored' as const, ...(lowered.length > 0 && { lowered: [...lowered] }) };
        },
      );
  });
}

function available<Service>(service: Service | undefined): Service {
  if (service) return service;
  throw new EngramError('precondition_failed', 'This node makes no backups.');
}
