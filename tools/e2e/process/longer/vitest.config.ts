import { mergeConfig } from 'vitest/config';
import config from '../vitest.config.js';

/** Process tests with all 64 partitions, which take minutes each: `npm test -- longer`. */
export default mergeConfig(config, {
  test: {
    env: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64' },
    exclude:
      process.env['TEST_TIER'] === 'slow' && !process.env['TEST_NIGHTLY'] ? ['playground.spec.ts', 'page.spec.ts'] : [],
  },
});
