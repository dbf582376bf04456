export { Engine } from './engine.js';
export { openEngine } from './open-engine.js';
export type { CommitLog, CommitLogFactory, CommitLogContext, LogWrite } from './commit-log.js';
export { checkIdempotencyKey, givenKey, itemKey } from './idempotency-key.js';
export type * from './engine-types.js';
export type { Resolution } from './conflict-resolution.js';
export {
  coverageOf,
  type AskedNode,
  type MissingPart,
  type RecallAnswer,
  type RecalledMemory,
  type RecallRequest,
} from './gather-recall.js';
export { recalledPatterns, type RecalledPattern } from './recalled-patterns.js';
export { MemoryState, type MemoryStateParts } from './memory-state.js';
export type { WithoutPrimary } from './without-primary.js';
export { refusal, spaceNotFound } from './refusals.js';
export { SpacePartitions } from './space-partitions.js';
export type { ReviewedOperation, ReviewedOperations } from './review.js';
export type { LocalSpaces, SpaceCatalog, SpaceRange } from './space-catalog.js';
export type { Pace } from './pace.js';
