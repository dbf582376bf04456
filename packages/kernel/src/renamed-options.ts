/** Options whose released names remain as deprecated aliases. */
import { OptionsError } from './errors.js';
import { isPlainObject } from './realms.js';

/** Marks an option among the known ones of `checkOptions`, which then accepts it and suggests it to nobody. */
export const deprecatedOption: unique symbol = Symbol.for('engram.deprecatedOption');

/**
 * Returns the name under which the caller gave an option, so that errors use the caller's word. That is the current name
 * unless only the deprecated one is given.
 *
 * @throws OptionsError if both are given with different values
 */
export function givenName<Options extends object, Current extends keyof Options, Deprecated extends keyof Options>(
  options: Options,
  current: Current & string,
  deprecated: Deprecated & string,
): Current | Deprecated {
  if (options[deprecated] === undefined) return current;
  if (options[current] === undefined) return deprecated;
  if (areEqual(options[current], options[deprecated])) return current;
  throw new OptionsError(
    deprecated,
    `is the deprecated name of ${current}, which has another value; give only ${current}`,
  );
}

/** Lists and records of addresses are compared by their entries. A function or an iterable is equal only to itself. */
function areEqual(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((item, index) => item === other[index]);
  if (!isRecord(one) || !isRecord(other)) return false;
  return Object.keys({ ...one, ...other }).every((name) => one[name] === other[name]);
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return isPlainObject(value) && !(Symbol.asyncIterator in value);
}
