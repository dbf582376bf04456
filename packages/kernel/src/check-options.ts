import { EngramError, OptionsError } from './errors.js';
import { nearest } from './nearest.js';
import { describeValue } from './describe-value.js';
import { isPlainObject } from './realms.js';

/** Longer names are cut before the comparison, whose cost grows with their length. No option has a longer name. */
const nameCharactersMax = 64;

/** Marks an option that only our own packages pass. `checkOptions` accepts it, and its messages leave it out. */
export const internalOption: unique symbol = Symbol.for('engram.internalOption');

/**
 * Throws `invalid_options` if `options` is not an object or has an unknown option. The message suggests the closest
 * known option, or lists all of them. TypeScript reports a misspelt option, but JavaScript would silently ignore it.
 *
 * @param maker the function that takes the options, as the message names it: `createSwim`
 * @param known an object that has every option as a key. Its values are ignored, so an object of defaults works
 */
export function checkOptions<Options extends object>(
  maker: string,
  options: Options,
  known: Readonly<Record<keyof Options, unknown>>,
): void {
  if (typeof options !== 'object' || options === null || hidesItsOptions(options)) {
    const given = isSignal(options) ? 'a signal' : describeValue(options);
    throw new EngramError('invalid_options', `${maker} takes an object of options, not ${given}`, {
      hint: `Its options are ${publicNames(known).join(', ')}.`,
    });
  }
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(known, name));
  if (unknown === undefined) return;
  throw new OptionsError(unknown, `is unknown to ${maker}${adviceOn(unknown, publicNames(known))}`);
}

/**
 * Refuses options for a call that has none. Only a plain object counts as options, because a call that is used as a
 * callback gets other arguments, such as the name of a signal, an index, or Fastify's instance, which has a `then`.
 *
 * Give the parameter a default value. Jest and Fastify take a function's `length` to mean that it wants a callback.
 */
export function checkNoOptions(maker: string, argument: unknown): void {
  if (isPlainObject(argument) && !hidesItsOptions(argument)) checkOptions<object>(maker, argument, {});
}

function adviceOn(unknown: string, names: readonly string[]): string {
  if (names.length === 0) return ', which has no options';
  const meant = nearest(unknown.slice(0, nameCharactersMax), names);
  return meant === undefined ? `, which has ${names.join(', ')}` : `; did you mean ${meant}?`;
}

function publicNames(known: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(known).filter((name) => known[name] !== internalOption);
}

/** A Map, a URLSearchParams, a promise or a signal has no keys of its own, and would pass for no options at all. */
function hidesItsOptions(options: object): boolean {
  return Symbol.iterator in options || 'then' in options || isSignal(options);
}

function isSignal(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'throwIfAborted' in value;
}
