import type { PluginBuild } from 'esbuild';
import { application } from '../../tsup.library.mjs';
import { bundlePage } from '../../packages/api/src/page/bundle.js';

export default {
  // typebox consists of hundreds of modules. Loading them one by one would take a fifth of the time of a start. preact is in the page.
  ...application(['src/main.ts'], ['typebox', 'preact']),
  // The private packages are published as part of this one.
  noExternal: ['typebox', 'preact', /^@engram\/(api|backup|cli)\//],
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
