/**
 * A setup file of Vitest for the tiers. Vitest's module hooks report each import to its main process, which only the watch mode needs.
 * The hooks that are registered last run first, so ours then answer most imports alone.
 */
import './typescript.mjs?again';
