import { defineConfig } from 'vitest/config';
import { SkippedReporter } from '../workspace/skipped-reporter.js';

/**
 * Run by `npm test -- process` after the build. Three files of process tests run at a time, because they wait for much
 * of their time. The timeouts leave a busy machine enough time to start, stop and fill a disk; long timeouts only matter to a test that fails.
 */
export default defineConfig({
  test: {
    name: 'process',
    reporters: ['default', new SkippedReporter()],
    include: ['*.spec.ts'],
    maxWorkers: 3,
    // Each file has three nodes, and a starting node uses a processor for some seconds.
    maxConcurrency: 2,
    // With 64 partitions, clusters form and settle in half the time. The README and readiness tests use the default.
    env: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64' },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
