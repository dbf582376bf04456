/**
 * @engram/conflict/testing: checks that your own merge or replicated type is correct, with fast-check.
 *
 * @example
 * ```ts
 * test('carts merge', () => mergeLaws(mergeCarts, fc.dictionary(fc.constantFrom('tea', 'milk'), fc.nat())));
 * ```
 *
 * @packageDocumentation
 */
export { converges, type ConvergesOptions } from './replicas/converges.js';
export type { Protocol, Replicas, Replies } from './replicas/replicas.js';
export { histories, type Histories, type ReplicatedType } from './histories.js';
export { mergeLaws, type MergeLawsOptions } from './merge-laws.js';
