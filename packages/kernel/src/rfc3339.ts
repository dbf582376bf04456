const rfc3339 = /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(\.\d{1,9})?(?:[Zz]|([+-])(\d\d):(\d\d))$/;

/**
 * Parses an RFC 3339 time to milliseconds since 1970 UTC. Finer fractions are truncated. A leap second counts as the
 * following second. Returns undefined for any other text, including a day or hour that does not exist.
 */
export function parseRfc3339(text: string): number | undefined {
  const match = rfc3339.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second, fraction = '.0', sign, offsetHour = '0', offsetMinute = '0'] = match;
  const dayMs = startOfDay(Number(year), Number(month), Number(day));
  const inRange =
    Number(hour) <= 23 &&
    Number(minute) <= 59 &&
    Number(second) <= 60 &&
    Number(offsetHour) <= 23 &&
    Number(offsetMinute) <= 59;
  if (Number.isNaN(dayMs) || !inRange) return undefined;
  const offsetMs = (Number(offsetHour) * 60 + Number(offsetMinute)) * 60_000 * (sign === '-' ? -1 : 1);
  const clockMs =
    ((Number(hour) * 60 + Number(minute)) * 60 + Number(second)) * 1_000 + Number(fraction.slice(1, 4).padEnd(3, '0'));
  return dayMs + clockMs - offsetMs;
}

/** Milliseconds from 1970 to the start of the day in UTC. NaN when the month has no such day. */
function startOfDay(year: number, month: number, day: number): number {
  const date = new Date(0);
  // `Date.UTC` would treat the years 0 to 99 as 1900 to 1999.
  date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : NaN;
}
