import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/**
 * The folders of unit tests, laws and driver tests. Tests of a project share their processes, and so what they
 * import. That is why there are two projects, and not one for each package.
 */
const projects: Readonly<Record<string, readonly string[]>> = {
  // Their time is simulated, so a busy machine changes nothing. They go first.
  simulated: [
    'packages/{kernel,conflict,gossip,placement,replication,cluster,memory}',
    'apps/netsim',
    'apps/server/test',
  ],
  // They talk over real sockets, and wait for much of their time.
  real: ['packages/{swim,discovery,query,client,embedder,engine,rpc}', 'apps/server/src', 'tools'],
};

/** Libraries resolve to their sources, so tests run on a tree that was never built. */
const conditions = ['@engram/source'];

export default defineConfig({
  test: {
    projects: Object.entries(projects).map(([name, folders], order) => ({
      resolve: { conditions },
      ssr: { resolve: { conditions } },
      test: {
        name,
        // No module here keeps a state, so test files share a process. To start one for each would cost as much as the
        // tests.
        isolate: false,
        sequence: { groupOrder: order },
        maxWorkers: availableParallelism() + order,
        include: folders.map((folder) => `${folder}/**/*.{spec,laws}.ts`),
        // For what hangs. How long a test takes on a busy machine says nothing about the code.
        testTimeout: 300_000,
        hookTimeout: 300_000,
        // Process tests need the build, so they have a configuration and a step of their own.
        exclude: ['**/node_modules/**', '**/dist/**', '**/out-tsc/**', 'tools/process/**'],
      },
    })),
  },
});
