/**
 * Reads the arguments of tools as models send them. Some fill every field with `""` or `null`, and some clients put
 * each value in a string. The published schemas show none of this: some model APIs refuse unions.
 */
import { describeValue, nearest } from '@engram/kernel/internal/core';
import { z } from 'zod';
import { parseKeepingIntegers } from '@engram/common/exact-json';

/** A list in a string is parsed only up to this length. The longest valid list of tags is shorter. */
const listCharactersMax = 131_072;

/** Arguments for which "null" can be a real name. `tool-names.ts` decides, in this order. */
export const nameArguments = ['space', 'id', 'supersedes', 'cursor', 'tag', 'written_by'] as const;

/** The arguments of a tool. An optional or unknown one that is empty counts as absent. */
export function toolArguments<Shape extends Record<string, z.ZodType>>(shape: Shape) {
  const names = Object.keys(shape);
  const schema = z.strictObject(shape, {
    error: (issue) => (issue.code === 'unrecognized_keys' ? unknownArgument(issue.keys[0]!, names) : undefined),
  });
  const isRequired = (name: string): boolean => names.includes(name) && !shape[name]!.safeParse(undefined).success;
  const isAbsent = (name: string, value: unknown): boolean =>
    isEmpty(value) || (isNullWord(value) && !(names.includes(name) && nameArguments.some((one) => one === name)));
  return z.preprocess(
    (given) =>
      Object.fromEntries(
        Object.entries(given as object).filter(([name, value]) => !isAbsent(name, value) || isRequired(name)),
      ),
    schema,
  );
}

/** A string, which may also come as an integer, a boolean, or a list of one. */
export function text(schema = z.string()) {
  return z.preprocess((value) => asText(Array.isArray(value) && value.length === 1 ? value[0] : value), schema);
}

/** A boolean, which may also come in a string. */
export function flag() {
  return z.preprocess(
    (value) => (typeof value === 'string' && /^\s*(true|false)\s*$/i.test(value) ? /true/i.test(value) : value),
    z.boolean(),
  );
}

/** An integer from 1 to `max`, which may also come in a string. */
export function count(max: number, fallback: number) {
  return z.preprocess(
    (value) => (typeof value === 'string' && /^\s*-?\d+(\.\d+)?\s*$/.test(value) ? Number(value) : value),
    z.number().int().min(1).max(max).default(fallback),
  );
}

/**
 * A list of strings, which may also come as JSON in a string, or as its only item. Empty items are left out.
 *
 * The length is checked before the items. Otherwise a long list of wrong items would keep the node busy, and its
 * errors would be longer than the list.
 */
export function texts(max: number) {
  const list = z
    .array(z.unknown())
    .max(max)
    .meta({ items: { type: 'string' } })
    .pipe(z.array(z.preprocess(asText, z.string())));
  return z.preprocess((value, context) => {
    const items = typeof value === 'string' ? listIn(value) : [value].flat();
    if (items !== undefined) return items.filter((item) => item !== null && !isBlank(item));
    context.addIssue(`${describeValue(value)} may be one item or several; send a JSON array, such as ["a", "b"]`);
    return z.NEVER;
  }, list);
}

/** How JSON, SQL, Python and JavaScript print a missing value. */
export function isNullWord(value: unknown): boolean {
  return typeof value === 'string' && /^(null|NULL|None|undefined)$/.test(value.trim());
}

/** The items of a JSON array of strings. Undefined for any other text. */
export function itemsIn(value: string): readonly string[] | undefined {
  const items = value.trimStart().startsWith('[') ? listIn(value) : undefined;
  if (items === undefined || items[0] === value) return undefined;
  const filled = items.filter((item) => item !== null && !isBlank(item)).map(asText);
  return filled.every((item) => typeof item === 'string') ? filled : undefined;
}

/** Undefined for a string that looks like a list in another notation than JSON. */
function listIn(value: string): readonly unknown[] | undefined {
  if (value.length > listCharactersMax) return undefined;
  try {
    const parsed = parseKeepingIntegers(value);
    if (Array.isArray(parsed)) return parsed;
    if (parsed === null || typeof parsed === 'string') return [parsed];
  } catch {
    // Plain text.
  }
  return /,|^\s*\[\s*['"]/.test(value) ? undefined : [value];
}

/** A fraction is not converted: the version 3.10 would become "3.1". */
function asText(value: unknown): unknown {
  return (Number.isInteger(value) && Math.abs(value as number) < 1e21) || typeof value === 'boolean'
    ? String(value)
    : value;
}

function isEmpty(value: unknown): boolean {
  if (Array.isArray(value)) return value.every((item) => item === null || isBlank(item));
  if (typeof value === 'string') return isBlank(value) || value.trim() === '[]';
  return value === null || (typeof value === 'object' && Object.keys(value).length === 0);
}

function isBlank(value: unknown): boolean {
  return typeof value === 'string' && value.trim() === '';
}

function unknownArgument(name: string, names: readonly string[]): string {
  const meant = nearest(name.slice(0, 128), names);
  const advice = meant === undefined ? `the arguments are ${names.join(', ')}` : `did you mean ${meant}?`;
  return `there is no argument ${describeValue(name)}; ${advice}`;
}
