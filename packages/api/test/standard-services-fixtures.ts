/** What both tiers of standard-services.spec.ts use. */
import { EngramError } from '@engram/kernel';
import { Client, credentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { startGrpcServer, type GrpcEngine, type GrpcServerOptions } from '../src/grpc/grpc-server.js';

const same = (bytes: Buffer): Buffer => bytes;
export const text = (field: number, value: string) =>
  Buffer.from([(field << 3) | 2, value.length, ...Buffer.from(value)]);

/** A server that refuses every client for the lack of a key. */
export async function start(options: Partial<GrpcServerOptions> = {}) {
  const server = await startGrpcServer({
    bind: '127.0.0.1:0',
    engine: { nodeId: 'n1', recallTimeoutMs: 5_000 } as GrpcEngine,
    log: { error: () => undefined },
    authorize() {
      throw new EngramError('unauthenticated', 'No key.');
    },
    ...options,
  });
  const client = new Client(server.address, credentials.createInsecure());
  onTestFinished(() => (client.close(), server.close(100)));
  const check = (request: Buffer) =>
    new Promise((resolve) =>
      client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, request, (error, response) =>
        resolve(error?.code ?? response),
      ),
    );
  const watch = (service: string) =>
    client.makeServerStreamRequest('/grpc.health.v1.Health/Watch', same, same, text(1, service)).on('error', () => {});
  const reflection = (version = 'v1') =>
    client
      .makeBidiStreamRequest(`/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`, same, same)
      .on('error', () => {});
  return { server, check, watch, reflection };
}
