/** What only our own packages need. It may change in any release. */
export { cueOf, detailsOf } from './records/given.js';
export { byScore } from './recall/best-hits.js';
export { idConflict, idForgotten, memoryDamaged } from './store-errors.js';
export { markedDimension, namingDimension } from './spaces/dimension-mark.js';
export { passes } from '../core/filters.js';
export { inGeneration, spaceOfOperation } from './records/operation.js';
export { deletionOperation } from './erasure/space-deletions.js';
export { formatOfEncoded, decodeOperation, encodeOperation } from './records/operation-codec.js';
export { completeDraft, fingerprintOf, sameMemory } from './records/draft.js';
export { inTurns } from './in-turns.js';
export { matchedWordsInSteps } from '../core/text/matched-words.js';
export { canAllocate, limitAllocations } from '../core/growable.js';
export { cursorAt, listRange } from '../core/list-order.js';
export { supersededBy } from '../core/metadata.js';
export { checkCorrection, correctedVersion, correctionAsPut } from './keyed/corrections.js';
export { checkImport, isImported, storedAtOf, updates } from './keyed/imported-versions.js';
export {
  checkKeyedId,
  checkVersion,
  conditionOf,
  keyOf,
  noVersion,
  versionConflict,
  withCondition,
  metadataWithKey,
  withKey,
} from './keyed/puts.js';
export {
  epochOf,
  isKeyed,
  isLater,
  isSlot,
  isVersion,
  keyedPrefix,
  nextVersion,
  slotOf,
  slotOfKey,
  stampOf,
  versionBefore,
  versionZero,
} from './keyed/version-ids.js';
export { versionOfReceipt } from './keyed/receipts.js';
export { defaultSpace } from './store-contract.js';
export { threadRamBytes } from './thread-ram.js';
