import { EngramError } from '@engram/kernel';
import { describeValue, parseRfc3339 } from '@engram/kernel/internal/core';
import { dayMs, firstMs, lastMs } from './zones.js';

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

const reused = new Date(0);
const twoDigits = Array.from({ length: 100 }, (_, number) => String(number).padStart(2, '0'));

/** Formats an instant as RFC 3339 text in UTC with milliseconds. `toISOString` is slow, and a recall has two times for each hit. */
export function formatTimestamp(ms: number): string {
  reused.setTime(ms);
  const year = reused.getUTCFullYear();
  if (!Number.isInteger(ms) || !(year >= 1_000 && year <= 9_999)) return reused.toISOString();
  const date = `${year}-${twoDigits[reused.getUTCMonth() + 1]}-${twoDigits[reused.getUTCDate()]}T`;
  const ofDay = (ms - Math.floor(ms / dayMs) * dayMs) | 0;
  const seconds = (ofDay / 1_000) | 0;
  const time = `${twoDigits[(seconds / 3_600) | 0]}:${twoDigits[((seconds / 60) | 0) % 60]}:${twoDigits[seconds % 60]}`;
  return `${date}${time}.${twoDigits[((ofDay % 1_000) / 10) | 0]}${ofDay % 10}Z`;
}

function refused(field: string, text: string): EngramError {
  return new EngramError('invalid_argument', `${field} must be an RFC 3339 timestamp; got ${describeValue(text)}`, {
    hint: 'Write it like 2025-11-01T09:30:00Z or 2025-11-01T10:30:00.250+01:00.',
    details: { field },
  });
}
