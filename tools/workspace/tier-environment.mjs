/**
 * Vitest's environment for the tiers. A worker loads it once, and a setup file again for each test file.
 *
 * Vitest's module hooks report each import to its main process, which only the watch mode needs. The hooks that are registered
 * last run first, so ours then answer most imports alone.
 */
import { builtinEnvironments } from 'vitest/runtime';
import './typescript.mjs?again';
import '../testing/isolate-worker.ts';
import '../testing/test-tier.ts';

export default builtinEnvironments.node;
