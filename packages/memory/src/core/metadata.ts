/** What Engram reads in the metadata of a memory: values to filter by, and the keys that have an effect. */
import { EngramError, type MemoryId } from '@engram/kernel';
import { describeValue, isMemoryId, isWellFormed, parseRfc3339, utf8Length } from '@engram/kernel/internal/core';
import { memberField, valueField } from './match/fields.js';
import type { Scalar } from './match/magnitude.js';
import { packsOfArray, packsOfFurtherKeys, type FurtherValue } from './match/packs.js';
import { metadataKeys } from './reserved-names.js';
import type { Memory } from './memory.js';

/**
 * Values that the metadata of a memory must have under these keys, at its top level. They are compared as texts, so `3`
 * equals `"3"`.
 */
export type MetadataFilter = Readonly<Record<string, string | number | boolean>>;

/** The most keys of a filter, and the most characters of one of them and its value together. */
export const metadataFilterLimits = { keysMax: 16, charactersMax: 255 } as const;

const none: readonly never[] = [];

/** The members of a longer array are packed. */
const shortArrayMax = 64;
/** So are the values of further keys, in the order of their names. */
const leadingKeysMax = 64;

/** All that a filter can ask for, as `match/fields.ts` spells it. The order of the keys does not matter. */
export function fieldsOf(metadata: Memory['metadata']): readonly string[] {
  if (metadata === undefined) return none;
  const keys = Object.keys(metadata);
  if (keys.length > leadingKeysMax) keys.sort();
  const fields: string[] = [];
  const further: FurtherValue[] = [];
  for (let at = 0; at < keys.length; at++) {
    const key = keys[at]!;
    if (key.includes('=') || !isShortScalar(key)) continue;
    const value = metadata[key];
    const isLeading = at < leadingKeysMax;
    if (isShortScalar(value)) {
      if (isLeading) fields.push(valueField(key, String(value)));
      else further.push({ key, value, isMember: false });
    } else if (Array.isArray(value)) {
      const members = (value as unknown[]).filter(isShortScalar);
      if (value.length > shortArrayMax) fields.push(...packsOfArray(key, members));
      else if (isLeading) fields.push(...members.map((member) => memberField(key, String(member))));
      else further.push(...members.map((member) => ({ key, value: member, isMember: true })));
    }
  }
  return further.length === 0 ? fields : fields.concat(packsOfFurtherKeys(further));
}

/** A filter refuses other values. A range may be much shorter than the value that meets it, so the key does not count here. */
export function isShortScalar(value: unknown): value is Scalar {
  if (typeof value === 'string') return value.length <= metadataFilterLimits.charactersMax;
  return typeof value === 'number' || typeof value === 'boolean';
}

/** The number of values and members, a measure of the work for `fieldsOf`. */
export function countValues(metadata: Memory['metadata']): number {
  let count = 0;
  for (const value of Object.values(metadata ?? {})) count += Array.isArray(value) ? value.length : 1;
  return count;
}

/** Throws EngramError `invalid_argument` for a filter that no memory could pass. */
export function checkMetadataFilter(filter: MetadataFilter): void {
  const { keysMax } = metadataFilterLimits;
  const hint =
    'Filter by short texts, numbers or booleans, such as {"written_by": "ada"}. Other conditions go into `match`.';
  if (!showsItsKeys(filter)) refuse('must be an object with the keys to filter by', hint);
  const entries = Object.entries(filter);
  if (entries.length > keysMax) refuse(`has ${entries.length} keys; a filter has at most ${keysMax}`, hint);
  for (const [key, value] of entries) {
    const complaint = Number.isNaN(value) ? 'is NaN' : complaintAbout(key, value);
    if (complaint !== undefined) refuse(`key ${describeValue(key)} ${complaint}`, hint);
  }
}

/** False for a Map or a promise, and for an object that has its keys only from its prototype. Those would pass every memory. */
function showsItsKeys(filter: MetadataFilter): boolean {
  if (Object.prototype.toString.call(filter) !== '[object Object]') return false;
  const prototype: unknown = Object.getPrototypeOf(filter);
  return Object.keys(filter).length > 0 || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Why no filter can find this value, if none can. */
export function complaintAbout(key: string, value: unknown): string | undefined {
  const { charactersMax } = metadataFilterLimits;
  if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'boolean')
    return `has the value ${describeValue(value)}, by which nothing can be filtered`;
  if (key.includes('=')) return 'contains =, which separates a key from its value';
  const text = String(value);
  if (key.length + text.length > charactersMax) return `and its value are longer than ${charactersMax} characters`;
  return isWellFormed(key) && isWellFormed(text) ? undefined : 'or its value contains half of a surrogate pair';
}

/** The memory that this one replaces, if any. */
export function supersededBy({ metadata }: Pick<Memory, 'metadata'>): MemoryId | undefined {
  const id = metadata?.[metadataKeys.supersedes];
  return isMemoryId(id) ? id : undefined;
}

/** Each takes RAM in the index. */
const earlierVersionsMax = 50;

/** The memories that this one replaces, directly or as its earlier versions. */
export function allSupersededBy(memory: Pick<Memory, 'id' | 'metadata'>): readonly MemoryId[] {
  const older = supersededBy(memory);
  if (older === undefined) return none;
  const earlier: unknown = memory.metadata![metadataKeys.earlierVersions];
  const named: unknown[] = Array.isArray(earlier) ? earlier.slice(0, earlierVersionsMax) : [];
  return [older, ...named.filter(isMemoryId).filter((id) => id !== memory.id)];
}

/**
 * A time of expiry has a `T`, no leap second, and a year from 1000 on. This must not be widened: a memory that was stored
 * before the key had a meaning would begin to expire, and nodes of an earlier release would refuse new ones.
 */
const expirySpelling = /^[1-9].{9}T.{6}[0-5]/i;

/** When the memory expires, in milliseconds since 1970. Undefined if it names no such time. */
export function expiryOf({ metadata }: Pick<Memory, 'metadata'>): number | undefined {
  const text = metadata?.[metadataKeys.expiresAt];
  return typeof text === 'string' && expirySpelling.test(text) ? parseRfc3339(text) : undefined;
}

/** Throws EngramError `invalid_argument` for a key that begins with `engram.` and would have no effect. */
export function checkMetadataKeys(memory: Pick<Memory, 'id' | 'metadata'>): void {
  const { supersedes, expiresAt } = metadataKeys;
  for (const [key, value] of Object.entries(memory.metadata ?? {})) {
    if (!key.startsWith('engram.')) continue;
    const is = (): string => `${describeValue(key)} is ${describeValue(value)}`;
    if (key === supersedes) {
      const id = supersededBy(memory);
      if (id === undefined || id === memory.id) refuse(is(), 'Name the id of another memory of the same space.');
    } else if (key === expiresAt) {
      if (expiryOf(memory) === undefined) refuse(is(), 'Write a time like 2027-05-01T09:00:00Z.');
    } else if (key === metadataKeys.key) checkKey(value);
    else
      refuse(
        `has the key ${describeValue(key)}, and keys that begin with engram. are reserved`,
        `Use ${supersedes} or ${expiresAt}, or rename the key.`,
      );
  }
}

const keyBytesMax = 1_024;

/** Throws EngramError `invalid_argument` unless a memory can be put under it. */
export function checkKey(key: unknown): asserts key is string {
  if (typeof key === 'string' && key !== '' && isWellFormed(key) && utf8Length(key) <= keyBytesMax) return;
  throw new EngramError('invalid_argument', `key is ${describeValue(key)}`, {
    hint: `A key is a text of valid Unicode, 1 to ${keyBytesMax} bytes long.`,
    details: { field: 'key' },
  });
}

function refuse(complaint: string, hint: string): never {
  throw new EngramError('invalid_argument', `metadata ${complaint}`, { hint, details: { field: 'metadata' } });
}
