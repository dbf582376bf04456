import { hash64 } from '@engram/kernel';

/** How far a change has come. */
export interface Route {
  /** Processes that it has passed since it was written. */
  readonly hops: number;
  /** The marks of the processes that have it, or that somebody is sending it to. */
  readonly covered: ReadonlySet<string>;
}

/** A route as it travels, with all marks in one text. */
export type PackedRoute = readonly [hops: number, marks: string];

const markLength = 6;
/** Processes beyond these may get a change twice. */
const marksMax = 2_048;

/** A short stand-in for the name of a process. If two are equal, one process may have to wait for a comparison. */
export const markOf = (name: string): string => (hash64(name) >> 33n).toString(36).padStart(markLength, '0');

export const packRoute = ({ hops, covered }: Route): PackedRoute => [hops, [...covered].slice(0, marksMax).join('')];

export function unpackRoute([hops, marks]: PackedRoute): Route {
  const covered = new Set<string>();
  const end = Math.min(marks.length, marksMax * markLength);
  for (let at = 0; at < end; at += markLength) covered.add(marks.slice(at, at + markLength));
  return { hops, covered };
}

/** The bytes that a route adds to a push, at most. */
export const bytesOfRoute = ([, marks]: PackedRoute): number => marks.length + 20;
