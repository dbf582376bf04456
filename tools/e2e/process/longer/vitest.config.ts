import { mergeConfig } from 'vitest/config';
import config from '../vitest.config.js';

/** Process tests that `npm test` has no time for: `npm run process:longer`, after a build. */
export default mergeConfig(config, { test: { isolate: true, env: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64' } } });
