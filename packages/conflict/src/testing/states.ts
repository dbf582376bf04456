/** Prints and compares states of any shape. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { isMap, isPlainObject, isSet } from '@engram/kernel/internal/realms';

type Fields = Readonly<Record<string, unknown>>;

/** Whether the value is an object literal, or a record of fast-check, which may have no prototype. */
export function isRecord(value: unknown): value is Fields {
  return isPlainObject(value);
}

const isInstance = (value: unknown): value is Fields =>
  typeof value === 'object' && !isRecord(value) && Object.prototype.toString.call(value) === '[object Object]';

const hasJson = (value: unknown): value is Fields & { toJSON(): unknown } =>
  isInstance(value) && typeof value['toJSON'] === 'function';

/** Whether the value has private fields only, and no `toJSON`, so that all of its class look the same. */
export const isOpaque = (value: unknown): boolean =>
  isInstance(value) && !hasJson(value) && Reflect.ownKeys(value).length === 0;

/** A copy with ordinary objects for records, and with `other` of whatever is not a record or a collection. */
function plain(value: unknown, other: (value: unknown) => unknown, arrange = (items: unknown[]) => items): unknown {
  const inner = (item: unknown): unknown => plain(item, other, arrange);
  if (typeof value !== 'object' || value === null) return value === 0 ? 0 : value;
  if (Array.isArray(value)) return arrange(value.map(inner));
  if (isSet(value)) return new Set([...value].map(inner));
  if (isMap(value)) return new Map([...value].map(([key, item]) => [inner(key), inner(item)]));
  if (!isRecord(value)) return other(value);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, inner(item)]));
}

const printed = (value: unknown): unknown =>
  hasJson(value) ? { [inspect.custom]: () => JSON.stringify(value) } : value;

/** A state as a reader would write it. One with private fields shows what it would send. */
export function text(state: unknown): string {
  return inspect(plain(state, printed), { depth: 8, breakLength: Infinity, compact: true, sorted: true });
}

/** A text that changes if the state does. It is taken at every step, where `text` would be too slow. */
export function snapshot(state: unknown): string {
  if (typeof state !== 'object' || state === null) return typeof state === 'string' ? `"${state}"` : String(state);
  if (Array.isArray(state)) return `[${state.map(snapshot).join()}]`;
  if (isSet(state) || isMap(state)) return `<${[...state].map(snapshot).sort().join()}>`;
  if (hasJson(state)) return JSON.stringify(state, (_key, inner: unknown) => sendable(inner));
  if (!isRecord(state)) return text(state);
  return `{${Object.keys(state)
    .sort()
    .map((key) => `${key}:${snapshot(state[key])}`)
    .join()}}`;
}

const sendable = (value: unknown): unknown =>
  typeof value === 'bigint' || isSet(value) || isMap(value) ? snapshot(value) : value;

/** Private fields show only in `toJSON`, which may list the members of a set in any order. */
function comparable(value: unknown): unknown {
  if (!hasJson(value)) return value;
  const json = value.toJSON();
  const sorted = (items: unknown[]): unknown[] => items.map(snapshot).sort();
  return [Object.fromEntries(Object.entries(value)), json === value ? undefined : plain(json, comparable, sorted)];
}

/** The default equality of `mergeLaws`. */
export const areEqual = (a: unknown, b: unknown): boolean =>
  isDeepStrictEqual(plain(a, comparable), plain(b, comparable));
