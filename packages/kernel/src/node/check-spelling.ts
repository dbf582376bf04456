import { describeValue } from '../describe-value.js';

/** Names of options may come from a request, so the warnings are bounded. */
const warningsMax = 100;
const warned = new Set<string>();

/** Warns once of an argument that a released call has always ignored. To refuse it would break programs that pass it. */
export function warnIgnored(call: string, what: string): void {
  warnOnce(`${call} ignores ${what}`, 'ENGRAM_IGNORED_OPTION');
}

export function warnOnce(message: string, code: string): void {
  if (warned.has(message) || warned.size >= warningsMax) return;
  warned.add(message);
  process.emitWarning(message, { code });
}

/**
 * Checks the options of a released call that ignores unknown ones. Programs may pass a larger object, so this warns only of a
 * name that stands for an absent option: one that differs from it in case, or lacks the unit `Ms`.
 */
export function checkSpelling(call: string, options: unknown, known: readonly string[]): void {
  if (options === undefined || options === null) return;
  if (typeof options !== 'object')
    return warnIgnored(call, `${describeValue(options)}; it takes an object with ${known.join(', ')}`);
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    const meant = known.find((each) => stemOf(each) === stemOf(name) && !(each in options));
    if (meant !== undefined) warnIgnored(call, `the option ${name}; did you mean ${meant}?`);
  }
}

const stemOf = (name: string): string => name.toLowerCase().replace(/_?ms$/, '');
