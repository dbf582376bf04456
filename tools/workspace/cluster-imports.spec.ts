import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('importing @engram/cluster loads neither grpc-js nor an adapter', async () => {
  const { metafile } = await build({
    entryPoints: [join(import.meta.dirname, '../../packages/cluster/src/index.ts')],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@engram/source'],
  });
  const files = Object.keys(metafile.inputs);
  expect(files).toContainEqual(expect.stringContaining('rpc/src/frame-stream.ts'));
  expect(files.filter((file) => /grpc-js|protobufjs|src\/adapters\/|socket.io|croner|express/.test(file))).toEqual([]);
});
