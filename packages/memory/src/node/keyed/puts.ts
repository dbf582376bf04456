/** A put is a store whose metadata names a key, and that has no id. */
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { isPlainObject } from '@engram/kernel/internal/realms';
import type { Memory } from '../../core/memory.js';
import { checkKey, supersededBy } from '../../core/metadata.js';
import { metadataKeys } from '../../core/reserved-names.js';
import type { MemoryStore } from '../store-contract.js';
import { versionOfReceipt } from './receipts.js';
import { isKeyed, isVersion, slotOf, slotOfKey, versionZero } from './version-ids.js';

/** Makes a put conditional. */
export interface IfVersion {
  /**
   * The id of the memory that the key must have, or `null` if it must have none. Otherwise the put fails with `version_conflict`.
   * @default no condition
   */
  readonly ifVersion?: string | null | undefined;
}

/** The condition of a put, as a program gives it. `read?.id` of an absent key must not make the put unconditional. */
export function conditionOf(details: IfVersion): IfVersion['ifVersion'] {
  if (details.ifVersion !== undefined || !('ifVersion' in details)) return details.ifVersion;
  throw invalid(
    'ifVersion',
    'is undefined',
    'For an absent key it is null, so write read?.id ?? null. Or leave it out.',
  );
}

/** How the protocols spell `ifVersion: null`. */
export const noVersion = 'none';

/** Adds a condition as the protocols spell it. */
export function withCondition<Options extends object>(
  options: Options,
  version: string | undefined,
): Options & IfVersion {
  return version === undefined ? options : { ...options, ifVersion: version === noVersion ? null : version };
}

export type KeyedStore = Pick<Required<MemoryStore>, 'latestVersion' | 'lookup'>;

type WithMetadata = Pick<Memory, 'metadata'>;

/** Not checked yet. */
export const keyOf = ({ metadata }: WithMetadata): unknown => metadata?.[metadataKeys.key];

/** @throws EngramError `invalid_argument` for something that is no key */
export function withKey<Draft extends WithMetadata>(draft: Draft, key: string): Draft {
  return { ...draft, metadata: metadataWithKey(draft, key) };
}

/** For a draft that the caller may change. Throws like `withKey`. */
export function metadataWithKey({ metadata = {} }: WithMetadata, key: string): NonNullable<Memory['metadata']> {
  checkKey(key);
  if (!isPlainObject(metadata)) throw invalid('metadata', 'must be a plain object', 'Pass one, or leave it out.');
  // The key is the first field, and no field of the caller replaces it.
  const keyed = { [metadataKeys.key]: key, ...metadata };
  keyed[metadataKeys.key] = key;
  return keyed;
}

/**
 * @throws EngramError `invalid_argument` unless the memory has both a key and a version of it as its id, or neither.
 * No stored memory supersedes a version, because it would outlive its key: see `correctionAsPut`.
 */
export function checkKeyedId(memory: Memory): void {
  const [key, { id }] = [keyOf(memory), memory];
  if (isVersion(supersededBy(memory) ?? ''))
    throw invalid(
      'metadata',
      'supersedes the memory of a key',
      'Put that key again, or forget its memory and store a new one.',
    );
  if (key === undefined ? !isKeyed(versionOfReceipt(id) ?? id) : isVersion(id) && slotOf(id) === slotOfKey(key)) return;
  throw invalid(
    'id',
    `${id} does not belong to the key in ${metadataKeys.key}, which is ${describeValue(key)}`,
    `A put chooses the id itself. To store a copy without a key, remove ${metadataKeys.key} and use another id.`,
  );
}

/** @throws EngramError `version_conflict`, or `invalid_argument` for a condition that could never hold */
export function checkVersion(store: KeyedStore, space: SpaceId, slot: MemoryId, wanted: IfVersion['ifVersion']): void {
  if (wanted === undefined) return;
  if (wanted !== null && !(typeof wanted === 'string' && isVersion(wanted) && wanted.startsWith(slot)))
    throw invalid(
      'ifVersion',
      `is ${describeValue(wanted)}, which is no version of this key`,
      'Pass the id of the memory that a put or a get of the key has returned.',
    );
  const latest = store.latestVersion(space, slot);
  const present = latest === undefined || store.lookup(space, latest).kind === 'forgotten' ? null : latest;
  if (present === wanted || (latest === undefined && wanted === versionZero(slot))) return;
  throw versionConflict(space, present);
}

export function versionConflict(space: SpaceId, present: MemoryId | null): EngramError {
  const has = present === null ? 'no memory' : `the version ${present}`;
  return new EngramError('version_conflict', `The key has ${has} in space ${space}.`, { details: { space } });
}

function invalid(field: string, complaint: string, hint: string): EngramError {
  return new EngramError('invalid_argument', `${field} ${complaint}`, { hint, details: { field } });
}
