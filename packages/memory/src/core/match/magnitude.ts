import { parseRfc3339 } from '@engram/kernel/internal/core';

/** What a filter can find. */
export type Scalar = string | number | boolean;

/** What a range compares. A number is never compared with a time. */
export const scales = { number: 1, time: 2 } as const;

export interface Magnitude {
  readonly scale: (typeof scales)[keyof typeof scales];
  /** Of a time, the milliseconds since 1970. */
  readonly size: number;
}

/** A bound that was not given is infinite. */
export interface Range extends Readonly<Record<'gt' | 'gte' | 'lt' | 'lte', number>> {
  readonly scale: Magnitude['scale'];
}

export function isWithin({ gt, gte, lt, lte }: Range, size: number): boolean {
  return size > gt && size >= gte && size < lt && size <= lte;
}

const decimal = /^-?\d+(\.\d+)?(e[+-]\d+)?$/;
const time = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(?: ?(?:Z|UTC|([+-]\d\d)(?::?(\d\d))?))?)?$/i;
/** From ten to eleven, rather than ten in the zone -11:00. */
const period = / \d\d:\d\d ?-/;

/** Reads a number, or a date or time as ISO 8601 and SQL write them. Without a zone it is in UTC, so that all replicas agree. */
export function magnitudeOf(text: string): Magnitude | undefined {
  if (decimal.test(text)) return { scale: scales.number, size: Number(text) };
  const parts = time.exec(text);
  if (parts === null || period.test(text)) return undefined;
  const [, day, clock = '00:00', seconds = ':00', zoneHours = '+00', zoneMinutes = '00'] = parts;
  const ms = parseRfc3339(`${day}T${clock}${seconds}${zoneHours}:${zoneMinutes}`);
  return ms === undefined ? undefined : { scale: scales.time, size: ms };
}

/** The same for the text of a value. */
export function magnitudeOfValue(value: Scalar): Magnitude | undefined {
  if (typeof value !== 'number') return magnitudeOf(String(value));
  return Number.isFinite(value) ? { scale: scales.number, size: value } : undefined;
}
