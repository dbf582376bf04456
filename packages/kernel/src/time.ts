import { assert } from './assert.js';
import { EngramError } from './errors.js';
import { describeValue } from './describe-value.js';

declare const instantBrand: unique symbol;

/**
 * A point in monotonic time, in whole microseconds since an origin that the clock chooses. Instants of one clock
 * compare with `<`. They are unrelated to the time of day and have no meaning in another process.
 */
export type Instant = number & { readonly [instantBrand]: true };

/** The longest duration that `parseDuration` accepts: a hundred years of 365.25 days, in milliseconds. */
export const durationMsMax = 3_155_760_000_000;

/**
 * @param us whole microseconds since the origin of the clock
 * @throws EngramError `assertion_failed` for anything but a safe integer from 0 on
 */
export function instant(us: number): Instant {
  if (!Number.isSafeInteger(us) || us < 0)
    assert(false, `an instant is a whole number of microseconds from 0 on, not ${us}`);
  return us as Instant;
}

/** `t` moved by `ms` milliseconds, to the nearest microsecond. `ms` may be fractional or negative. */
export function plusMs(t: Instant, ms: number): Instant {
  return instant(t + Math.round(ms * 1_000));
}

/**
 * Regular work is due at multiples of this many milliseconds. Waking a process costs more than most of that work does, so
 * all of it shares one wake.
 */
export const beatMs = 300;

/** The first multiple of `ms` milliseconds after `t`. It is at most `ms` later. */
export function nextStep(t: Instant, ms: number): Instant {
  const period = Math.round(ms * 1_000);
  return instant(t - (t % period) + period);
}

/** Milliseconds from `a` to `b`: positive when `b` is later, exact to the microsecond. */
export function msBetween(a: Instant, b: Instant): number {
  return (b - a) / 1_000;
}

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Whole digits, at most three decimals, one unit. Three decimals keep the arithmetic below exact. */
const durationPattern = /^(\d{1,13})(?:\.(\d{1,3}))?(ms|s|m|h|d)$/;

/**
 * Parses a duration such as `"250ms"`, `"30s"`, `"1.5m"`, `"24h"` or `"7d"` into whole milliseconds. A number is taken
 * as milliseconds. Throws `invalid_argument` for anything else: a bare `"500"` has no unit, and a duration is never
 * negative, never finer than a millisecond and never longer than `durationMsMax`.
 */
export function parseDuration(text: string | number): number {
  const ms = typeof text === 'number' ? text : durationTextMs(text);
  if (Number.isInteger(ms) && ms >= 0 && ms <= durationMsMax) return ms;
  const rule =
    'a duration is a whole number of milliseconds up to 100 years, written like "250ms", "30s", "5m", "24h" or "7d"';
  throw new EngramError('invalid_argument', `${rule}; got ${describeValue(text)}`, {
    hint: 'Write a number followed by its unit: ms, s, m, h or d.',
  });
}

/** Returns NaN if the text is not a duration, and a fraction if the duration is finer than a millisecond. */
function durationTextMs(text: unknown): number {
  const match = typeof text === 'string' ? durationPattern.exec(text) : null;
  if (match === null) return NaN;
  const [, whole = '', decimals = '', unit = ''] = match;
  const thousandths = Number(whole) * 1_000 + Number(decimals.padEnd(3, '0'));
  return (thousandths * (unitMs[unit] ?? NaN)) / 1_000;
}
