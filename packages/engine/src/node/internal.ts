/** What our own packages need from a node. It may change in any release. */

// The memory of one node: checks, log and store.
export { type MemoryDraft } from '@engram/memory';
export {
  Engine,
  openEngine,
  type CommitLogFactory,
  checkIdempotencyKey,
  itemKey,
  type Resolution,
  coverageOf,
  type RecallAnswer,
  type RecallRequest,
  recalledPatterns,
  MemoryState,
  refusal,
  spaceNotFound,
  SpacePartitions,
} from './engine/index.js';
export type {
  AckLevel,
  BatchResult,
  Durability,
  EngineHealth,
  EngineOptions,
  EngineStatus,
  StoreResult,
  WriteOptions,
} from './engine/engine-types.js';
export { hasKey, slotWrittenBy } from './keyed/keyed-writes.js';
export { optionsOfItems } from './engine/idempotency-key.js';
export { idOfDraft, namedRequestFormat } from './engine/request-id.js';

// What a node does for backups of its cluster.
export {
  BackupSource,
  type PartitionPosition,
  type WantedEntries,
  encodeChunk,
  decodeLogChunk,
  encodeLogChunk,
  formatOfChunk,
  operationsOfChunk,
  type BackedUpEntry,
} from './backup/index.js';

// The memory of a cluster, accessible through every node.
export {
  type Caller,
  type MemoryOperations,
  type OperationsFor,
  type RecallOptions,
  type SpaceList,
  operationNames,
  type OperationName,
  RoutedEngine,
  type RoutedEngineOptions,
  RequestContext,
  requestRoutes,
  Router,
  type RequestRoute,
  type RoutingMetrics,
  type Consistency,
  nothingRecalled,
  unlessAbsent,
} from './routing/index.js';
export {
  clientHeader,
  forwardedByHeader,
  fromClient,
  ownRequest,
  withHeader,
  memoryCalls,
  operationsAlone,
  PeerRequests,
} from './requests/index.js';

// Which requests run, wait or are refused under load.
export type { LaneLimits } from '../core/admission/lane.js';
export { admitted } from './admission/admitted-operations.js';
export { notAdmitted, RequestQueues, type LaneStatus } from './admission/request-queues.js';

// Conversions between the types of the engine and the messages of `@engram/rpc`.
export { draftOf, writeOptionsOf } from './messages/from-message.js';
export { resultMessage } from './messages/to-message.js';

// Deleting spaces, and forgetting by filter.
export { type DeletedSpace, type ErasureOperations, type ForgottenStep } from './erasure/erasure-operations.js';
export { KeyLocks } from './engine/key-locks.js';
export { WritePath } from './engine/write-path.js';

// What works, and what one more loss would do.
export type { Account, Limit } from '../core/account/account.js';
export { readOutcomes, writeOutcomes } from '../core/account/service.js';
export { limitInWords } from '../core/account/words.js';
export { Accountant } from './account/accountant.js';
export { announced } from './account/standing.js';
