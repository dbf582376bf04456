/** Dates and clock times, which mean an instant only in a zone. A wall time is the instant that they would mean in UTC. */
import { parseRfc3339 } from '@engram/kernel/internal/core';

export interface Zone {
  /** Of a wall time that occurs twice, the first instant. One that the clocks skip moves forward by the gap. */
  instantOf(wallMs: number): number;
  /** East of UTC. */
  offsetMinutesAt(ms: number): number;
}

export const utc: Zone = { instantOf: (wallMs) => wallMs, offsetMinutesAt: () => 0 };

/** That of this process. */
export const localZone: Zone = {
  instantOf: (wallMs) => Date.parse(new Date(wallMs).toISOString().slice(0, -1)),
  offsetMinutesAt: (ms) => -Math.round(new Date(ms).getTimezoneOffset()),
};

export const dayMs = 86_400_000;
/** The years that four digits can represent. */
export const firstMs = Date.parse('0001-01-01T00:00:00.000Z');
export const lastMs = Date.parse('9999-12-31T23:59:59.999Z');

/** Which millisecond of its day a date stands for. An expiry includes its day. */
export type Edge = 'first' | 'last';

/**
 * The instant of a wall time, as RFC 3339 text in UTC. Tables write "never" as 9999-12-31, which must stay valid in every zone.
 *
 * @param edge `last` only for the wall time at which a day begins.
 */
export function timestampOf(wallMs: number, zone: Zone, edge: Edge = 'first'): string {
  const ms = edge === 'first' ? zone.instantOf(wallMs) : zone.instantOf(wallMs + dayMs) - 1;
  return new Date(Math.max(firstMs, Math.min(lastMs, ms))).toISOString();
}

/** Turns a date such as 2026-12-01 into RFC 3339. Any other text stays as it is. */
export function dateAsTimestamp(text: string, zone: Zone, edge?: Edge): string {
  const wallMs = /^\d{4}-\d\d-\d\d$/.test(text) ? parseRfc3339(`${text}T00:00:00Z`) : undefined;
  return wallMs === undefined ? text : timestampOf(wallMs, zone, edge);
}

/** RFC 3339 with the offset that the zone has at that instant. */
export function formatIn(zone: Zone, ms: number): string {
  const minutes = zone.offsetMinutesAt(ms);
  const wallMs = ms + minutes * 60_000;
  if (minutes === 0 || wallMs < firstMs || wallMs > lastMs) return new Date(ms).toISOString();
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  return `${new Date(wallMs).toISOString().slice(0, -1)}${minutes < 0 ? '-' : '+'}${offset}`;
}
