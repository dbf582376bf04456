import { EngramError, describeValue } from '@engram/kernel';

const rfc3339 = /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(\.\d{1,9})?(?:[Zz]|([+-])(\d\d):(\d\d))$/;
const firstMs = Date.parse('0001-01-01T00:00:00.000Z');
const lastMs = Date.parse('9999-12-31T23:59:59.999Z');

/**
 * Parses an RFC 3339 time to milliseconds since 1970 UTC. Finer fractions are truncated. A leap second counts as the
 * following second.
 *
 * @throws EngramError `invalid_argument` with the name `field` for any other text, including a day or hour that does
 *   not exist.
 */
export function parseTimestamp(field: string, text: string): number {
  const match = rfc3339.exec(text);
  if (match === null) throw refused(field, text);
  const [, year, month, day, hour, minute, second, fraction = '.0', sign, offsetHour = '0', offsetMinute = '0'] = match;
  const dayMs = startOfDay(Number(year), Number(month), Number(day));
  const inRange =
    Number(hour) <= 23 &&
    Number(minute) <= 59 &&
    Number(second) <= 60 &&
    Number(offsetHour) <= 23 &&
    Number(offsetMinute) <= 59;
  if (Number.isNaN(dayMs) || !inRange) throw refused(field, text);
  const offsetMs = (Number(offsetHour) * 60 + Number(offsetMinute)) * 60_000 * (sign === '-' ? -1 : 1);
  const clockMs =
    ((Number(hour) * 60 + Number(minute)) * 60 + Number(second)) * 1_000 + Number(fraction.slice(1, 4).padEnd(3, '0'));
  const ms = dayMs + clockMs - offsetMs;
  // The offset may move the time out of the years 0001 to 9999, which four digits can represent.
  if (ms < firstMs || ms > lastMs) throw refused(field, text);
  return ms;
}

/** Turns a date such as 2026-12-01 into the time at which that day begins in UTC. Any other text stays as it is. */
export function dateAsTimestamp(text: string): string {
  return /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00:00Z` : text;
}

let formattedMs = NaN;
let formattedText = '';

/**
 * Formats an instant as RFC 3339 text in UTC with milliseconds. The last result is cached, because the answer to a
 * batch contains the same instant many times.
 */
export function formatTimestamp(ms: number): string {
  if (ms === formattedMs) return formattedText;
  formattedText = new Date(ms).toISOString();
  formattedMs = ms;
  return formattedText;
}

/** Milliseconds from 1970 to the start of the day in UTC. NaN when the month has no such day. */
function startOfDay(year: number, month: number, day: number): number {
  const date = new Date(0);
  // `Date.UTC` would treat the years 0 to 99 as 1900 to 1999.
  date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : NaN;
}

function refused(field: string, text: string): EngramError {
  return new EngramError(
    'invalid_argument',
    `${field} must be a time as RFC 3339 writes it; got ${describeValue(text)}`,
    {
      hint: 'Write it like 2025-11-01T09:30:00Z or 2025-11-01T10:30:00.250+01:00.',
      details: { field },
    },
  );
}
