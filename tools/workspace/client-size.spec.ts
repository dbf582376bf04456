import { resolve } from 'node:path';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('the client has about 30 KB, and needs nothing that browsers lack', async () => {
  const { outputFiles, metafile } = await build({
    absWorkingDir: resolve(import.meta.dirname, '../..'),
    entryPoints: ['./packages/client/src/index.ts'],
    bundle: true,
    minify: true,
    format: 'esm',
    // Anything of Node.js fails the build.
    platform: 'browser',
    write: false,
    metafile: true,
  });
  expect(outputFiles[0]!.contents.length).toBeLessThanOrEqual(30_500);
  expect(Object.keys(metafile.inputs).filter((input) => !input.startsWith('packages/client/'))).toEqual([]);
});
