/** What only our own packages need. It may change in any release. */
export { cueOf, detailsOf } from './given.js';
export { byScore } from './recall-spaces.js';
export { idConflict, idForgotten, memoryDamaged } from './store-errors.js';
export { markedDimension, namingDimension } from './dimension-mark.js';
export { inGeneration, spaceOfOperation } from './operation.js';
export { deletionOperation } from './space-deletions.js';
export { formatOfEncoded } from './operation-codec.js';
export { completeDraft, fingerprintOf, sameMemory } from './draft.js';
export { inTurns } from './in-turns.js';
export { matchedWordsInSteps } from '../core/text/matched-words.js';
export { knowsSearchableLength, learnSearchableLengths, searchableLength } from '../core/text/searchable-lengths.js';
export { canAllocate, limitAllocations } from '../core/growable.js';
