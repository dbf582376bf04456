/**
 * Checks a filter before it is encoded. JSON and URLs silently leave out what they cannot express, and the rest of the
 * filter would then match other memories, such as those of every user.
 */
import { EngramError, fieldError } from './engram-error.js';
import type { MemoryFilter } from './memories.js';

const sharedFields = ['afterMs', 'beforeMs', 'metadata', 'match'];

/**
 * A field that is `undefined` counts as absent. A key of `metadata` that is `undefined` does not.
 *
 * @param ownFields The other fields that this call takes beside the filter.
 * @throws EngramError `invalid_argument`, `unknown_field`
 */
export function checkFilter(filter: MemoryFilter & { readonly tag?: string }, ownFields: readonly string[]): void {
  checkIsObject(filter);
  const fields = [...ownFields, ...sharedFields];
  for (const [name, value] of Object.entries(filter)) {
    if (!fields.includes(name))
      throw new EngramError('unknown_field', `${name} is not a field of this filter`, {
        hint: `There are ${fields.join(', ')}.`,
        details: { field: name },
      });
    if (value === null) throw withoutValue(name);
  }
  const { tag, metadata, match } = filter;
  if (tag !== undefined && !isScalar(tag))
    throw fieldError('tag', `tag must be a text, not ${describe(tag)}`, 'A recall takes several, in `tags`.');
  for (const name of ['afterMs', 'beforeMs'] as const) if (typeof filter[name] === 'boolean') throw withoutValue(name);
  if (metadata !== undefined) checkMetadata(metadata);
  if (match !== undefined) checkMatch(match);
}

export function checkIsObject(filter: unknown): void {
  if (kindOf(filter) !== 'Object')
    throw fieldError('filter', `the filter must be an object, not ${describe(filter)}`, "Write it like { tag: 'a' }.");
}

/** Encodes a name for a path, where `undefined` would be the name of another memory or space. */
export function inPath(field: string, name: unknown): string {
  if (!isScalar(name)) throw fieldError(field, `${field} must be a text, not ${describe(name)}`, 'Pass its value.');
  return encodeURIComponent(name as string);
}

/** The error for a part of a filter that is present and selects nothing. */
export function withoutValue(name: string): Error {
  return fieldError(name, `${name} of the filter has no value`, 'Give it one, or leave it out.');
}

function checkMetadata(metadata: object): void {
  const hint = "Filter by texts, numbers or booleans, such as { user: 'ada' }. Other conditions go into `match`.";
  if (!showsItsKeys(metadata))
    throw fieldError('metadata', `metadata of the filter must be a plain object, not ${describe(metadata)}`, hint);
  for (const [key, value] of Object.entries(metadata)) {
    if (value === undefined || value === null) throw withoutValue(key);
    if (!isScalar(value)) throw fieldError(key, `${key} of the filter is ${describe(value)}`, hint);
    if (key.includes('='))
      throw fieldError('metadata', 'a key of the metadata filter contains =', 'Nothing can be filtered by such a key.');
  }
}

/** The server checks the operators and what they get. */
function checkMatch(match: object): void {
  const hint = "Write it like { score: { gte: 3 }, plan: { in: ['pro', 'team'] } }.";
  if (!showsItsKeys(match)) throw fieldError('match', `match must be a plain object, not ${describe(match)}`, hint);
  for (const [key, condition] of Object.entries(match) as [string, object][]) {
    if (!showsItsKeys(condition)) throw fieldError('match', `${key} of match has no operator`, hint);
    for (const [operator, operand] of Object.entries(condition))
      for (const value of [operand].flat() as unknown[])
        if (!isScalar(value) || typeof value === 'bigint')
          throw fieldError('match', `${key}.${operator} of match is ${describe(value)}`, hint);
  }
}

/** False for a Map or a promise, and for an object that has its keys only from its prototype. */
function showsItsKeys(value: object): boolean {
  if (kindOf(value) !== 'Object') return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return Object.keys(value).length > 0 || prototype === null || Object.getPrototypeOf(prototype) === null;
}

function isScalar(value: unknown): boolean {
  return ['string', 'boolean', 'bigint'].includes(typeof value) || Number.isFinite(value);
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function describe(value: unknown): string {
  return Object(value) === value ? `of type ${kindOf(value)}` : String(value);
}
