import { describeValue } from '../describe-value.js';
import { EngramError, OptionsError } from '../errors.js';

/**
 * Checks the options of a released call that has always ignored unknown ones. Programs may pass a larger object, so this refuses
 * only a name that stands for an absent option: one that differs from it in case, or lacks the unit `Ms`.
 *
 * @throws EngramError `invalid_options`
 */
export function checkSpelling(call: string, options: unknown, known: readonly string[]): void {
  if (options === undefined) return;
  if (typeof options !== 'object' || options === null)
    throw new EngramError('invalid_options', `${call} takes an object of options, not ${describeValue(options)}`, {
      hint: `Its options are ${known.join(', ')}.`,
    });
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    const meant = known.find((each) => stemOf(each) === stemOf(name) && !(each in options));
    if (meant !== undefined) throw new OptionsError(name, `is unknown to ${call}; did you mean ${meant}?`);
  }
}

const stemOf = (name: string): string => name.toLowerCase().replace(/_?ms$/, '');
