/** Commands read and print times in the zone of this machine. What they print can be given back to them. */
import { parseRfc3339 } from '@engram/kernel/internal/core';
import { dateAsTimestamp, formatIn, localZone, timestampOf, type Zone } from '@engram/common/zones';
import { InvalidArgumentError } from 'commander';

const clockTime = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:\d\d)?$/i;

/** A date or time as RFC 3339, read in `zone` unless it has its own. Undefined for any other text. */
export function timeIn(zone: Zone, text: string): string | undefined {
  const [, date, clock, seconds = ':00', offset] = clockTime.exec(dateAsTimestamp(text, zone)) ?? [];
  const ms = date === undefined ? undefined : parseRfc3339(`${date}T${clock}${seconds}${offset ?? 'Z'}`);
  if (ms === undefined) return undefined;
  return offset === undefined ? timestampOf(ms, zone) : new Date(ms).toISOString();
}

/** The value of an option as RFC 3339. A date means the start of its day. */
export function readTimeOption(text: string): string {
  const time = timeIn(localZone, text);
  if (time === undefined)
    throw new InvalidArgumentError('Write a time like 2026-12-01, 2026-12-01T09:30 or 2026-12-01T09:30:00Z.');
  return time;
}

/** A date means the end of its day. */
export function readExpiryOption(text: string): string {
  return readTimeOption(dateAsTimestamp(text, localZone, 'last'));
}

/** Such as `2026-03-02T08:00:00.000+09:00`. */
export function localTime(timestamp: string): string {
  return formatIn(localZone, Date.parse(timestamp));
}

/** Such as `2026-03-02 08:00+09:00`. */
export function localMinute(timestamp: string): string {
  return localTime(timestamp).replace(/T(\d\d:\d\d):[\d.]+/, ' $1');
}

export function localDay(timestamp: string): string {
  return localTime(timestamp).slice(0, 10);
}
