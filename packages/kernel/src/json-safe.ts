import { isDate, isError, isMap, isSet } from './realms.js';

/** Values that are nested deeper are replaced. Error details are for reading, and a cycle must end somewhere. */
const depthMax = 6;
/** Longer arrays and objects are cut, because details carry single facts, not dumps. */
const entriesMax = 100;

/**
 * Returns a copy of `value` that `JSON.stringify` accepts without throwing. Bigints become decimal strings, errors
 * become their name and message, bytes become their length, and parts that are too deep or too long become `…`.
 */
export function jsonSafe(value: unknown, depth = 0): unknown {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return value;
    case 'number':
      return Number.isFinite(value) ? value : String(value);
    case 'bigint':
      return value.toString();
    case 'object':
      return value === null ? null : depth >= depthMax ? '…' : jsonSafeObject(value, depth + 1);
    default:
      return value === undefined ? undefined : `[${typeof value}]`;
  }
}

function jsonSafeObject(value: object, depth: number): unknown {
  if (isError(value)) return `${value.name}: ${value.message}`;
  if (ArrayBuffer.isView(value)) return `[${value.byteLength} bytes]`;
  if (isDate(value)) return value.toJSON();
  if (isSet(value)) return jsonSafeObject([...value], depth);
  if (Array.isArray(value)) {
    const items = value.slice(0, entriesMax).map((item) => jsonSafe(item, depth));
    return value.length > entriesMax ? [...items, '…'] : items;
  }
  const entries = isMap(value) ? [...value.entries()] : Object.entries(value);
  const safe = entries.slice(0, entriesMax).map(([key, item]) => [String(key), jsonSafe(item, depth)] as const);
  // fromEntries defines own properties, so a key such as `__proto__` stays a plain key.
  return Object.fromEntries(entries.length > entriesMax ? [...safe, ['…', '…'] as const] : safe);
}
