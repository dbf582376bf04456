/**
 * @engram/conflict: data types that merge what was changed in several places at once. `Counter`, `ObservedSet`, `Register` and
 * `ObservedMap` hold the current state; `Evidence` keeps every value that was written.
 *
 * ```ts
 * const hall = Evidence.empty<number>().write('hall', 19, Date.now());
 * const both = hall.write('phone', 21, Date.now()).merge(hall.write('tablet', 23, Date.now()));
 * keepBoth(both.current()); // [21, 23]: 19 is outdated, and neither writer knew of the other
 * ```
 *
 * @packageDocumentation
 */
export { VersionVector, type Causality, type Dot } from './core/version-vector.js';
export { Evidence, type Entry, type EvidenceJson, type Retraction } from './core/evidence.js';
export { agreement, higherConfidence, keepBoth, lastWrite, manual, merged, type View } from './core/views.js';
export { Counter } from './core/counter.js';
export { ObservedMap } from './core/observed-map.js';
export { ObservedSet } from './core/observed-set.js';
export { Register } from './core/register.js';
export type { Delta } from './core/delta.js';
export type { Replicated, ReplicatedJson } from './core/replicated.js';

// Exported again from the kernel, so that users of this name need not install it.
export { EngramError } from '@engram/kernel';
