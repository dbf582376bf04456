/** What can be seen of a value from outside, and where two values differ. */
import { isDeepStrictEqual, types } from 'node:util';
import { isMap, isSet } from '@engram/kernel/internal/realms';
import { clipped, isInstanceOfClass, isRecord, snapshot, text } from './states.js';

/** The structure of a value at one moment. It has a cycle where the value has one. */
export interface Outline {
  readonly value: unknown;
  readonly kind: string;
  /** By the step of a path that leads to each, such as `.name` or `[0]`. Undefined for a value that is compared whole. */
  readonly parts?: ReadonlyMap<string, Outline>;
}

export interface Difference {
  readonly path: string;
  /** Undefined for the side that has nothing there. */
  readonly sides: readonly [Outline | undefined, Outline | undefined];
  /** The pairs that the path leads through, the outermost first. */
  readonly parents: readonly (readonly [Outline, Outline])[];
}

export const jsonStep = '.toJSON()';

export function outlineOf(value: unknown, known = new Map<unknown, Outline>()): Outline {
  if (typeof value !== 'object' || value === null) return { value: value === 0 ? 0 : value, kind: typeof value };
  const isInstance = isInstanceOfClass(value);
  const isList = Array.isArray(value) || types.isTypedArray(value);
  const kind = isInstance ? value.constructor?.name || 'a class' : Object.prototype.toString.call(value);
  if (!(isInstance || isList || isRecord(value) || isSet(value) || isMap(value))) return { value, kind };
  if (known.has(value)) return known.get(value)!;
  const parts = new Map<string, Outline>();
  known.set(value, { value, kind, parts });
  const add = (step: string, part: unknown): void => {
    // A set may have several objects that look alike.
    while (parts.has(step)) step += "'";
    parts.set(step, outlineOf(part, known));
  };
  const fields = value as Record<string | symbol, unknown>;
  if (isInstance && typeof fields['toJSON'] === 'function') add(jsonStep, jsonOf(value));
  if (isSet(value))
    for (const item of value) add(`.has(${typeof item === 'function' ? text(item) : snapshot(item)})`, item);
  if (isMap(value)) for (const [key, item] of value) add(`.get(${snapshot(key)})`, item);
  if (isList) for (const [index, item] of value.entries()) add(`[${index}]`, item);
  else
    for (const key of parts.has(jsonStep) ? Object.keys(value) : Reflect.ownKeys({ ...value }))
      if (!isInstance || fields[key] !== undefined) add(stepTo(key), fields[key]);
  return known.get(value)!;
}

/** A `toJSON` that throws shows nothing. The fields are still compared. */
function jsonOf(value: object): unknown {
  try {
    return (value as { toJSON(): unknown }).toJSON();
  } catch {
    return undefined;
  }
}

function stepTo(key: string | symbol): string {
  if (typeof key === 'symbol') return `[${String(key)}]`;
  return /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/** The order of keys, sets and maps does not count. */
export function firstDifference(
  a: Outline | undefined,
  b: Outline | undefined,
  compared = new Map<Outline, Set<Outline>>(),
): Difference | undefined {
  const here: Difference = { path: '', sides: [a, b], parents: [] };
  if (!a || !b || a.kind !== b.kind) return here;
  if (!a.parts || !b.parts) return a.value === b.value || isDeepStrictEqual(a.value, b.value) ? undefined : here;
  if ((a.parts.size === 0) !== (b.parts.size === 0)) return here;
  if (compared.get(a)?.has(b)) return undefined;
  compared.set(a, (compared.get(a) ?? new Set<Outline>()).add(b));
  for (const step of new Set([...a.parts.keys(), ...b.parts.keys()])) {
    const inner = firstDifference(a.parts.get(step), b.parts.get(step), compared);
    if (inner) return { path: step + inner.path, sides: inner.sides, parents: [[a, b], ...inner.parents] };
  }
  return undefined;
}

/** The lines that follow the headline of a failure: where the two differ, and whether `equals` is the likely cure. */
export function explained(difference: Difference | undefined, hasEquals: boolean, otherwise = ''): string {
  if (!difference) return '';
  const { path, sides, parents } = difference;
  const place = placeInTexts(sides[0]?.value, sides[1]?.value);
  const shown = sides.map((side) =>
    side ? text(place ? (side.value as string).slice(place) : side.value) : 'nothing',
  );
  const where = clipped(path) + (place ? `.slice(${place})` : '');
  const line = where === '' ? '' : `\nThey first differ at ${where}: ${shown.join(' and ')}.`;
  if (hasEquals) return line;
  if (parents.some(([a, b]) => isReordered(a.value, b.value)))
    return `${line}\nBoth have the same items there. If their order means nothing, sort them or pass equals.`;
  const owner = parents.find(([{ value }]) => isInstanceOfClass(value))?.[0];
  if (owner) return `${line}\nIf this part of ${owner.kind} is local to a replica, like an id or a cache, pass equals.`;
  return sides.every((side) => side?.value === undefined)
    ? `${line}\nIf both mean the same, pass equals.`
    : line + otherwise;
}

/** Where two texts part, if they are too long to be printed whole. Otherwise 0. */
function placeInTexts(a: unknown, b: unknown): number {
  if (typeof a !== 'string' || typeof b !== 'string' || [a, b].every((one) => !text(one).endsWith('…'))) return 0;
  let place = 0;
  while (place < a.length && a[place] === b[place]) place++;
  return place;
}

function isReordered(a: unknown, b: unknown): boolean {
  return Array.isArray(a) && Array.isArray(b) && a.map(snapshot).sort().join() === b.map(snapshot).sort().join();
}
