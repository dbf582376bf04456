import { copyFileSync } from 'node:fs';
import type { PluginBuild } from 'esbuild';
import { application } from '../../tsup.library.mjs';
import { bundlePage } from './src/page/bundle.js';

export default {
  ...application(['src/main.ts'], () => {
    copyFileSync('../../node_modules/typebox/license', 'dist/typebox-license.txt');
    copyFileSync('../../node_modules/preact/LICENSE', 'dist/preact-license.txt');
  }),
  // It consists of hundreds of modules. Loading them one by one would take a fifth of the time of a start.
  noExternal: ['typebox'],
  esbuildPlugins: [
    {
      name: 'page',
      setup: (build: PluginBuild) =>
        build.onLoad({ filter: /src[\\/]page[\\/]files\.ts$/ }, async () => ({
          contents: `export const page = ${JSON.stringify(await bundlePage())};`,
        })),
    },
  ],
};
