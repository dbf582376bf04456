import { EngramError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { complaintAbout, isShortScalar, metadataFilterLimits, type MetadataFilter } from '../metadata.js';
import { isPack, keyIn, soughtFields, textIn, type SoughtValues } from './fields.js';
import { isWithin, magnitudeOf, magnitudeOfValue, type Magnitude, type Range, type Scalar } from './magnitude.js';
import { findsInPack, searchesFor, type PackSearch } from './packs.js';

/**
 * What the value under one key must meet. All given operators apply together. Values are compared as texts, so `3` equals `"3"`,
 * and an array counts with each of its members.
 */
export interface Condition {
  /** It is this value, or an array with it. */
  readonly eq?: string | number | boolean;
  /** It is one of these values, or an array with one. */
  readonly in?: readonly (string | number | boolean)[];
  /** The opposite of `eq`, which a memory without the key meets too. */
  readonly ne?: string | number | boolean;
  /** The opposite of `in`. */
  readonly nin?: readonly (string | number | boolean)[];
  /** It is above this number, date or time. A time without a zone is in UTC. */
  readonly gt?: number | string;
  /** It is at least this. */
  readonly gte?: number | string;
  /** It is below this. */
  readonly lt?: number | string;
  /** It is at most this. */
  readonly lte?: number | string;
}

/** Conditions for keys at the top level of the metadata, such as `{ score: { gte: 3 } }`. A memory must meet all. */
export type Match = Readonly<Record<string, Condition>>;

/** A part of a filter. */
export type FieldTest =
  | ({ readonly kind: 'any' | 'none' } & SoughtValues)
  | { readonly kind: 'range'; readonly key: string; readonly range: Range };

const bounds = ['gt', 'gte', 'lt', 'lte'] as const;
const operators: readonly string[] = ['eq', 'ne', 'in', 'nin', ...bounds];
const valuesMax = 100;

/** Both must have been checked. */
export function testsOf(metadata: MetadataFilter = {}, match: Match = {}): readonly FieldTest[] {
  const ofMetadata = Object.entries(metadata).map(
    ([key, value]): FieldTest => ({ kind: 'any', key, texts: [String(value)], seesMembers: false }),
  );
  return ofMetadata.concat(testsOfMatch(match));
}

function testsOfMatch(match: Match): FieldTest[] {
  return Object.entries(match).flatMap(([key, condition]) => {
    const { eq, in: oneOf, ne, nin = [] } = condition;
    const testOf = (kind: 'any' | 'none', values: readonly unknown[]): FieldTest => ({
      kind,
      key,
      texts: values.map(String),
      seesMembers: true,
    });
    const excluded = ne === undefined ? nin : [ne, ...nin];
    const range = rangeOf(condition);
    const tests: FieldTest[] = [];
    if (eq !== undefined) tests.push(testOf('any', [eq]));
    if (oneOf !== undefined) tests.push(testOf('any', oneOf));
    if (range !== undefined) tests.push({ kind: 'range', key, range });
    if (excluded.length > 0) tests.push(testOf('none', excluded));
    return tests;
  });
}

/** Returns whether a memory passes that has a value under the key of the test. No fingerprint takes part. */
export function valueTest(test: FieldTest): (value: unknown) => boolean {
  const seesMembers = test.kind === 'range' || test.seesMembers;
  const isSought =
    test.kind === 'range'
      ? (value: unknown): boolean => isShortScalar(value) && isInRange(test.range, magnitudeOfValue(value))
      : hasTextAmong(test.texts);
  return (value) =>
    (seesMembers && Array.isArray(value) ? value.some(isSought) : isSought(value)) === (test.kind !== 'none');
}

/** Writing each number of an array as a text would take ten times as long, and a `Set` would make V8 intern each text. */
function hasTextAmong(texts: readonly string[]): (value: unknown) => boolean {
  const sorted = texts.toSorted();
  const others = new Set<unknown>(texts.flatMap(otherValuesWithText));
  return (value) => (typeof value === 'string' ? isInSorted(sorted, value) : others.has(value));
}

function otherValuesWithText(text: string): Scalar[] {
  return [Number(text), true, false].filter((value) => String(value) === text);
}

function isInSorted(sorted: readonly string[], text: string): boolean {
  let low = 0;
  let high = sorted.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < text) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === text;
}

/** Returns the same test for the `fieldsOf` a memory. */
export function fieldsTest(test: FieldTest): (fields: readonly string[]) => boolean {
  const sought = new Set(test.kind === 'range' ? [] : soughtFields(test));
  let searches: readonly PackSearch[] | undefined;
  const isSought = (field: string): boolean => {
    if (isPack(field)) return findsInPack((searches ??= searchesFor(test)), unitsOf(field), 0);
    if (keyIn(field) !== test.key) return false;
    return test.kind === 'range' ? isInRange(test.range, magnitudeOf(textIn(field))) : sought.has(field);
  };
  return (fields) => fields.some(isSought) === (test.kind !== 'none');
}

function unitsOf(text: string): Uint16Array {
  const units = new Uint16Array(text.length);
  for (let at = 0; at < text.length; at++) units[at] = text.charCodeAt(at);
  return units;
}

function isInRange(range: Range, magnitude: Magnitude | undefined): boolean {
  return magnitude?.scale === range.scale && isWithin(range, magnitude.size);
}

function rangeOf(condition: Condition): Range | undefined {
  const given = bounds.map((name) => (name in condition ? magnitudeOf(String(condition[name])) : undefined));
  const scale = given.find((bound) => bound !== undefined)?.scale;
  if (scale === undefined) return undefined;
  const [gt = -Infinity, gte = -Infinity, lt = Infinity, lte = Infinity] = given.map((bound) => bound?.size);
  return { scale, gt, gte, lt, lte };
}

/** Throws EngramError `invalid_argument` for whatever in a match would be ignored or misread. */
export function checkMatch(match: Match): void {
  const { keysMax } = metadataFilterLimits;
  if (!isRecord(match)) refuse('must be an object with a condition for each key');
  const entries = Object.entries(match);
  if (entries.length > keysMax) refuse(`has ${entries.length} keys; a filter has at most ${keysMax}`);
  for (const [key, condition] of entries) checkCondition(key, condition);
}

function checkCondition(key: string, condition: Condition): void {
  const name = `key ${describeValue(key)}`;
  if (key.includes('.') && !key.startsWith('engram.'))
    refuse(
      `${name} has a dot, and nested keys are not supported`,
      'Store the value under a key at the top level. A key whose name has a dot can be compared with `metadata`.',
    );
  if (!isRecord(condition) || Object.keys(condition).length === 0) refuse(`${name} has no operator`);
  for (const [operator, operand] of Object.entries(condition) as [string, unknown][]) {
    if (!operators.includes(operator))
      refuse(
        `${name} has the unknown operator ${describeValue(operator)}`,
        `There are ${operators.join(', ')}. Nested keys are not supported.`,
      );
    const values = operator === 'in' || operator === 'nin' ? operand : [operand];
    if (!Array.isArray(values) || values.length === 0 || values.length > valuesMax)
      refuse(`${name} needs an array of 1 to ${valuesMax} values for ${operator}`);
    for (const value of values as unknown[]) {
      const complaint = isInexact(value) ? `has the inexact number ${String(value)}` : complaintAbout(key, value);
      if (complaint !== undefined)
        refuse(`${name} ${complaint}`, `Give ${operator} short texts, numbers or booleans, and large ids as texts.`);
    }
  }
  const scales = new Set<number>();
  for (const bound of bounds.filter((each) => each in condition)) {
    const magnitude = magnitudeOf(String(condition[bound]));
    if (magnitude === undefined || isInexact(magnitude.size))
      refuse(
        `${name} cannot be compared with ${describeValue(condition[bound])}`,
        `Give ${bound} a number below 2^53, a date such as 2026-12-01, or an RFC 3339 time.`,
      );
    scales.add(magnitude.scale);
  }
  if (scales.size > 1) refuse(`${name} is compared with both a number and a time`);
}

const isInexact = (value: unknown): boolean => typeof value === 'number' && !(Math.abs(value) < 2 ** 53);

/** False for an array, a Map or a promise, and for an object that inherits keys. */
function isRecord(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function refuse(
  complaint: string,
  hint = 'Write it like {"score": {"gte": 3}, "plan": {"in": ["pro", "team"]}}.',
): never {
  throw new EngramError('invalid_argument', `match ${complaint}`, { hint, details: { field: 'match' } });
}
