import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

/** The files and the modules of Node.js that an entry point of the cluster loads at once. */
async function loadedBy(entry: string): Promise<string[]> {
  const { metafile } = await build({
    absWorkingDir: join(import.meta.dirname, '../..'),
    entryPoints: [`packages/cluster/src/${entry}`],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@engram/source'],
  });
  const loaded = new Set([`packages/cluster/src/${entry}`]);
  for (const file of loaded)
    for (const { path, kind, external } of metafile.inputs[file]?.imports ?? [])
      if (kind !== 'dynamic-import' && (!external || path.startsWith('node:'))) loaded.add(path);
  return [...loaded];
}

test('importing @engram/cluster loads only the kernel, the cores that it exports and the keyring', async () => {
  const light =
    /^node:(crypto|async_hooks|path)$|^packages\/(kernel|(cluster|placement|replication)\/src\/core)\/|node_modules\/msgpackr\//;
  expect((await loadedBy('on-demand.ts')).filter((file) => !light.test(file)).sort()).toEqual([
    'packages/cluster/src/node/cluster-node.ts',
    'packages/cluster/src/node/membership/cluster-keyring.ts',
    'packages/cluster/src/on-demand.ts',
  ]);
});

test('a running node loads neither grpc-js, an adapter nor another heavy module', async () => {
  const files = await loadedBy('index.ts');
  expect(files).toEqual(expect.arrayContaining(['packages/peers/src/frame-stream.ts', 'node:net']));
  const heavy = /grpc-js|protobufjs|src\/adapters\/|socket.io|croner|express|merkletreejs|msgpackr-extract/;
  expect(files.filter((file) => heavy.test(file))).toEqual([]);
  // An import runs every getter of a module. Those of `node:util` load worker threads, and those of `node:http` undici.
  expect(files.filter((file) => /^node:(util|https?|http2|worker_threads)$/.test(file))).toEqual([]);
});
