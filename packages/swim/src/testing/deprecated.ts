/** Names of release af5a3e8. */
import type { BugHooks } from './bug-hooks.js';

/** @deprecated Use `BugHooks`. */
export type Sabotage = BugHooks;
