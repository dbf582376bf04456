import { EngramError, OptionsError } from './errors.js';
import { nearest } from './nearest.js';
import { describeValue } from './describe-value.js';
import { deprecatedOption } from './renamed-options.js';

/** Longer names are cut before the comparison, whose cost grows with their length. No option has a longer name. */
const nameCharactersMax = 64;

/**
 * Throws `invalid_options` if `options` is not an object or has an unknown option. The message suggests the closest
 * known option, or lists all of them. TypeScript reports a misspelt option, but JavaScript would silently ignore it.
 * Intended for constructors and factories, not for functions that are called often.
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
    throw new EngramError('invalid_options', `${maker} takes an object of options, not ${describeValue(options)}`, {
      hint: `Its options are ${currentNames(known).join(', ')}.`,
    });
  }
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(known, name));
  if (unknown === undefined) return;
  const names = currentNames(known);
  const meant = nearest(unknown.slice(0, nameCharactersMax), names);
  throw new OptionsError(
    unknown,
    `is unknown to ${maker}${meant === undefined ? `, which has ${names.join(', ')}` : `; did you mean ${meant}?`}`,
  );
}

function currentNames(known: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(known).filter((name) => known[name] !== deprecatedOption);
}

/** A Map, a URLSearchParams or a promise has no keys of its own, and would pass for no options at all. */
function hidesItsOptions(options: object): boolean {
  return Symbol.iterator in options || 'then' in options;
}
