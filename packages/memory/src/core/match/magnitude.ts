import { parseRfc3339 } from '@engram/kernel';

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
const date = /^\d{4}-\d\d-\d\d$/;

/** Reads a number, an RFC 3339 time, or a date, which means midnight UTC. */
export function magnitudeOf(text: string): Magnitude | undefined {
  if (decimal.test(text)) return { scale: scales.number, size: Number(text) };
  const ms = parseRfc3339(date.test(text) ? `${text}T00:00:00Z` : text);
  return ms === undefined ? undefined : { scale: scales.time, size: ms };
}
