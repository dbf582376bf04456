import { EngramError, describeValue, parseRfc3339 } from '@engram/kernel';

const firstMs = Date.parse('0001-01-01T00:00:00.000Z');
const lastMs = Date.parse('9999-12-31T23:59:59.999Z');

/**
 * Parses an RFC 3339 time of a request to milliseconds since 1970 UTC.
 *
 * @throws EngramError `invalid_argument` with the name `field` for any other text, including a day or hour that does
 *   not exist.
 */
export function parseTimestamp(field: string, text: string): number {
  const ms = parseRfc3339(text);
  // The offset may move the time out of the years 0001 to 9999, which four digits can represent.
  if (ms === undefined || ms < firstMs || ms > lastMs) throw refused(field, text);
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
