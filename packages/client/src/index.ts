/**
 * @engram/client: calls an Engram server from Node.js, browsers and edge runtimes.
 *
 * @packageDocumentation
 */
export { EngramClient, type EngramClientOptions } from './engram-client.js';
export { EngramError } from './engram-error.js';
export type { DeleteSpaceOptions, ForgetFilter, ForgetMatchingOptions, Forgotten } from './erasure.js';
export type { Fetch } from './transport.js';
export type {
  AtLevel,
  ClusterEvent,
  Cue,
  Draft,
  FoundMemory,
  History,
  InSpace,
  JsonValue,
  ListFrom,
  Matched,
  MatchedWord,
  Memory,
  MemoryDetails,
  MemoryFilter,
  Condition,
  Page,
  Progress,
  PutDetails,
  RecallAnswer,
  RecalledMemory,
  RecallFrom,
  ScoreParts,
  Space,
  SpaceList,
  SpacesFrom,
  StoredMemory,
  WithinTime,
} from './memories.js';
