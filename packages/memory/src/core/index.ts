/**
 * The pure part of the memory store: what a memory is, and how the memories of a space are recalled.
 *
 * @packageDocumentation
 */

export {
  checkEmbedding,
  checkMemory,
  checkTags,
  memoryLimits,
  type JsonValue,
  type Memory,
} from './memory.js';
export { pinnedTag } from './reserved-names.js';
export { checkMetadataKeys, expiryOf, metadataFilterLimits, supersededBy, type MetadataFilter } from './metadata.js';
export type { Condition, Match } from './match/match.js';
export {
  checkCue,
  checkFilter,
  checkRecallOptions,
  cueLimits,
  withoutEmptyText,
  type Cue,
  type MemoryFilter,
  type RecallHit,
  type RecallOptions,
  type RecallResult,
  type ScoreParts,
} from './cue.js';
export { matchedWords, type Matched, type MatchedWord } from './text/matched-words.js';
export { reranked, rerankLimits, textsToRerank, type RankedMemory } from './ranking/rerank.js';
export { SpaceIndex } from './space-index.js';
export { UnreadTexts, type TextReader } from './unread-texts.js';
export { PatternIndex, type Pattern, type PatternMemory } from './patterns/pattern-index.js';
export { analyse, searchableCharacters, type Analysis } from './text/analysis.js';
export { resolveRecallTuning, type RecallTuning, type ResolvedRecallTuning } from './options.js';
export { avoidWebAssembly } from './web-assembly.js';
