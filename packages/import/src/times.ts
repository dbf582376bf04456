/** Reads times as programs and spreadsheets write them. */
import { parseRfc3339 } from '@engram/kernel/internal/core';
import { localZone, timestampOf } from '@engram/common/zones';

export type DateOrder = 'day-first' | 'month-first';

export type TimeReading =
  | {
      readonly kind: 'time';
      /** A time without a zone counts as UTC here, because ids are made of it. See `localOf`. */
      readonly iso: string;
      readonly has: 'date' | 'clock' | 'zone';
      /** What the user has to be told of its zone. */
      readonly assumption?: string;
    }
  /** Such as 01/02/2024. */
  | { readonly kind: 'ambiguous' }
  | { readonly kind: 'unknown' };

const zoneAssumed = 'a time without a zone was read as local time';

const months = 'january february march april may june july august september october november december'.split(' ');
const clockPattern =
  /(?:T|,? (?:at )?)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:([ap])\.?m\.?)? ?(Z|UTC|GMT|(?:UTC|GMT)?([+-]\d\d):?(\d\d)?)?$/i;
const numericDate = /^(\d\d?)([/.-]) ?(\d\d?)\2 ?(\d{4}|\d\d)$/;

/** CST, IST and BST are missing, because each is common for several offsets. */
const zones: Readonly<Record<string, string>> = {
  UT: '+0000',
  EST: '-0500',
  EDT: '-0400',
  CDT: '-0500',
  MST: '-0700',
  MDT: '-0600',
  PST: '-0800',
  PDT: '-0700',
  CET: '+0100',
  CEST: '+0200',
  JST: '+0900',
};

/** The tz database also has these for the Philippines and for Cuba. */
const ambiguousZones: Readonly<Record<string, string>> = {
  PST: 'Pacific Standard Time (UTC-8)',
  CDT: 'Central Daylight Time (UTC-5)',
};

/** Applied in this order, these turn further spellings into those of `readReleasedTime`. */
const respellings: readonly (readonly [RegExp, string])[] = [
  // The name of a zone after its offset: mail, JavaScript, Go and Java.
  [/([+-]\d\d:?\d\d|Z)(?: \([^()]*\)| [A-Z]{2,5}|\[[\w/+-]+\])$/, '$1'],
  // GMT+2
  [/(?<name>UTC|GMT)(?<sign>[+-])(?<hours>\d)(?=$|:\d\d$)/, '$<name>$<sign>0$<hours>'],
  // 20250922T092600Z
  [/^(\d{8})T(\d\d)(\d\d)(\d\d)/, '$1T$2:$3:$4'],
  // /Date(1758533160000)/, and microseconds.
  [/^\/Date\((\d{13})(?:[+-]\d{4})?\)\/$|^(\d{13})\d{3}$/, '$1$2'],
  // 22/Sep/25 of Jira, and 22/Sep/2025:09:26:00 of web servers.
  [/^(\d\d?)\/([a-z]{3,})\/(\d{4}|\d\d)(?::(?=\d)|\b)/i, '$1-$2-$3 '],
  // Sep-22-2025 and 2025-Sep-22
  [/^([a-z]{3,})[/-](\d\d?)[/-](\d{4})/i, '$2-$1-$3'],
  [/^(\d{4})[/-]([a-z]{3,})[/-](\d\d?)/i, '$3-$2-$1'],
  // Mon Sep 22 09:26:00 2025 +0200 of Git, and Mon Sep 22 09:26:00 UTC 2025 of `date`.
  [/^((?:[a-z]{3} )?[a-z]{3} \d\d?) (\d\d?:\d\d(?::\d\d)?)( [a-z]+| [+-]\d{4})? (\d{4})/i, '$1 $4 $2$3'],
  // 09.26.00.000000 AM of Oracle
  [/ (\d\d?)\.(\d\d)\.(\d\d)(?=$|[. ])/, ' $1:$2:$3'],
  // 9 AM
  [/ (\d\d?) ?([ap]\.?m\b)/i, ' $1:00 $2'],
  [/ {2,}/, ' '],
];

export type Time = Extract<TimeReading, { kind: 'time' }>;

/** What a time means on this machine. */
export function localOf({ iso, has }: Time): string {
  return has === 'zone' ? iso : timestampOf(Date.parse(iso), localZone);
}

/** An expiry includes its day. */
export function localExpiryOf(time: Time): string {
  return time.has === 'date' ? timestampOf(Date.parse(time.iso), localZone, 'last') : localOf(time);
}

/** Whether an import may have stored this instant for a time. A day begins up to 14 hours before UTC's, or 10 hours after it. */
export function isReadingOf(time: Time, stored: string): boolean {
  if (stored === time.iso || stored === localOf(time)) return true;
  const laterHours = (Date.parse(stored) - Date.parse(time.iso)) / 3_600_000;
  return time.has === 'date' && laterHours >= -14 && laterHours < 10 && Number.isInteger(4 * laterHours);
}

export function unclearTime(field: string): string {
  return `a time in ${field} is not clear, so it stays text; write it like 2024-01-31`;
}

/** @param order How dates such as 01/02/2024 are meant, if that is known. */
export function readTime(value: unknown, order?: DateOrder): TimeReading {
  const reading = readReleasedTime(value, order);
  if (reading.kind !== 'unknown' || (typeof value !== 'string' && typeof value !== 'number')) return reading;
  let text = String(value).slice(0, 128).trim().replace(/\s+/g, ' ');
  for (const [pattern, replacement] of respellings) text = text.replace(pattern, replacement);
  const zone = /(?<= )[A-Z]{2,4}$/.exec(text)?.[0] ?? '';
  const respelled = readReleasedTime(text.slice(0, text.length - zone.length) + (zones[zone] ?? zone), order);
  const meaning = ambiguousZones[zone];
  if (respelled.kind !== 'time' || meaning === undefined) return respelled;
  return { ...respelled, assumption: `the zone ${zone} was read as ${meaning}; for another one, write its offset` };
}

/** The spellings that release 0.6.0 read. They find the rows that it has stored, so they must stay as they are. */
export function readReleasedTime(value: unknown, order?: DateOrder): TimeReading {
  if (typeof value !== 'string' && typeof value !== 'number') return { kind: 'unknown' };
  const text = String(value).trim().replace(/\s+/g, ' ');
  if (text.length > 64) return { kind: 'unknown' };
  // Seconds or milliseconds since 1970, from 2001 on. Shorter numbers may be anything.
  if (/^\d{10}(\.\d+)?$/.test(text)) return timeAt(Math.round(Number(text) * 1_000), 'zone');
  if (/^\d{13}$/.test(text)) return timeAt(Number(text), 'zone');
  const clock = clockPattern.exec(text);
  const date = readDate(text.slice(0, clock?.index), order);
  if (date === 'ambiguous') return { kind: 'ambiguous' };
  if (date === undefined) return { kind: 'unknown' };
  const [, hour = '0', minute = '00', second = '00', fraction = '0', half, zone, zoneHour, zoneMinute = '00'] =
    clock ?? [];
  if (half !== undefined && Number(hour) > 12) return { kind: 'unknown' };
  const hours = half === undefined ? hour : (Number(hour) % 12) + (half.toLowerCase() === 'p' ? 12 : 0);
  const offset = zoneHour === undefined ? 'Z' : `${zoneHour}:${zoneMinute}`;
  const ms = parseRfc3339(
    `${date.map(twoDigits).join('-')}T${twoDigits(hours)}:${minute}:${second}.${fraction}${offset}`,
  );
  return ms === undefined ? { kind: 'unknown' } : timeAt(ms, clock === null ? 'date' : zone ? 'zone' : 'clock');
}

/** The order that the dates of one column prove, by a day above 12. Undefined if they prove none, or both. */
export function dateOrderOf(values: readonly string[]): DateOrder | undefined {
  const orders = new Set<DateOrder>();
  for (const value of values) {
    const [, first, , second] =
      numericDate.exec(value.slice(0, 64).replace(/\s+/g, ' ').replace(clockPattern, '')) ?? [];
    if (Number(first) > 12 && Number(second) <= 12) orders.add('day-first');
    if (Number(second) > 12 && Number(first) <= 12) orders.add('month-first');
  }
  return orders.size === 1 ? [...orders][0] : undefined;
}

/** Year, month and day. */
function readDate(text: string, order: DateOrder | undefined): readonly string[] | 'ambiguous' | undefined {
  const yearFirst = /^(\d{4})[/.-](\d\d?)[/.-](\d\d?)$/.exec(text) ?? /^((?:19|20)\d\d)(\d\d)(\d\d)$/.exec(text);
  if (yearFirst !== null) return yearFirst.slice(1);
  const [, first, separator, second, year] = numericDate.exec(text) ?? [];
  if (first === undefined || second === undefined || year === undefined) return readNamedDate(text);
  // Nobody writes the month first with dots.
  const known = separator === '.' ? 'day-first' : order;
  // 24/05/13 may also begin with its year.
  if (year.length === 2 && separator !== '.' && known !== 'month-first') return 'ambiguous';
  if (known === undefined && Math.max(Number(first), Number(second)) <= 12 && Number(first) !== Number(second))
    return 'ambiguous';
  const isDayFirst = known === undefined ? Number(first) > 12 : known === 'day-first';
  return isDayFirst ? [fullYear(year), second, first] : [fullYear(year), first, second];
}

/** `5 March 2024`, `5-Mar-24`, `Tue, Mar 5th, 2024`. */
function readNamedDate(text: string): readonly string[] | undefined {
  const words = text.toLowerCase().replace(/^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /, '');
  const { day, name, year } =
    (
      /^(?<day>\d\d?)(?:st|nd|rd|th|\.)?[ -](?<name>[a-z]{3,})[.,]?[ -](?<year>\d{4}|\d\d)$/.exec(words) ??
      /^(?<name>[a-z]{3,})\.? (?<day>\d\d?)(?:st|nd|rd|th)?,? (?<year>\d{4})$/.exec(words)
    )?.groups ?? {};
  const month = name === undefined ? -1 : months.findIndex((full) => full.startsWith(name));
  return month === -1 ? undefined : [fullYear(year!), String(month + 1), day!];
}

function fullYear(year: string): string {
  return year.length === 4 ? year : `${Number(year) < 70 ? 20 : 19}${year}`;
}

function timeAt(ms: number, has: 'date' | 'clock' | 'zone'): TimeReading {
  return { kind: 'time', iso: new Date(ms).toISOString(), has, ...(has === 'clock' && { assumption: zoneAssumed }) };
}

function twoDigits(value: string | number): string {
  return String(value).padStart(2, '0');
}
