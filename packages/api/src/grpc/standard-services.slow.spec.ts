/** Health and reflection, called with bytes written out from the protocols, and by grpcurl where it is installed. */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { start } from '../../test/standard-services-fixtures.js';

const hasGrpcurl = spawnSync('grpcurl', ['-version']).error === undefined;

test.runIf(hasGrpcurl)(
  'grpcurl needs no proto files',
  { meta: { skipReason: 'grpcurl is not installed' } },
  async () => {
    const { server } = await start();
    const grpcurl = async (...argv: string[]) =>
      (await promisify(execFile)('grpcurl', ['-plaintext', server.address, ...argv])).stdout;
    expect(await grpcurl('list', 'engram.v1.Memory')).toContain('engram.v1.Memory.StoreStream');
    expect(JSON.parse(await grpcurl('grpc.health.v1.Health/Check'))).toEqual({ status: 'SERVING' });
  },
);
