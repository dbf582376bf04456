import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { useScratchHome } from '../../testing/scratch-home.mjs';
import { SkippedReporter } from '../../workspace/skipped-reporter.js';

useScratchHome();

/**
 * Run by `npm test -- process` after the build. Four files of process tests run at a time, because they wait for much
 * of their time. The timeouts leave a busy machine enough time to start, stop and fill a disk; long timeouts only matter to a test that fails.
 */
export default defineConfig({
  test: {
    name: 'process',
    reporters: ['default', new SkippedReporter()],
    include: ['*.spec.ts'],
    exclude: ['._*'],
    setupFiles: [join(import.meta.dirname, '../../testing/isolate-worker.ts')],
    maxWorkers: 4,
    // Each file has three nodes, and a starting node uses a processor for some seconds.
    maxConcurrency: 2,
    // The files share no state in memory, and loading the harness and the runner once for each costs CPU.
    isolate: false,
    // Node.js loads the built packages as it does for users. Vite would transform them first.
    server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
    // With few partitions, clusters form and settle sooner. The README and readiness tests use the default.
    env: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16' },
    // Most polls are requests, which take CPU from the node that the test waits for.
    expect: { poll: { timeout: 60_000, interval: 100 } },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
