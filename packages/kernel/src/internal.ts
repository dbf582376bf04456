/** For Engram's own packages. It may change in any release. */
export {
  formatAddress,
  isDnsName,
  isLoopback,
  isMulticast,
  isUnspecified,
  parseAddress,
  type Address,
} from './address.js';
export { assert } from './assert.js';
export { sometimes } from './sometimes.js';
export { canonicalJson } from './canonical-json.js';
export { checkOptions } from './check-options.js';
export { wake } from './core.js';
export { shorten, textStart } from './cut-text.js';
export { describeText, describeValue } from './describe-value.js';
export { wrongArgument } from './errors.js';
export { frozenJson } from './frozen-json.js';
export { growingMax, growingStepMax, isPlausibleNext } from './growing-number.js';
export { mix32 } from './hash.js';
export { hlcFromBigInt, hlcPhysicalMs, hlcZero } from './hybrid-clock.js';
export { isClusterId, isMemoryId, isNodeId, isSpaceId } from './ids.js';
export { nearest } from './nearest.js';
export { isPlainArray } from './plain-msgpack.js';
export { parseRfc3339 } from './rfc3339.js';
export type { SimProcess } from './sim/env.js';
export { beatMs, nextStep } from './time.js';
export { inStep } from './timers.js';
export { isWellFormed, utf8Encode, utf8Length } from './utf8.js';
export { commonVersion, isVersionRange, versionRefusal, type VersionRange } from './versions.js';
