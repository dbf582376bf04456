/** Which tick of a schedule is next. Times are milliseconds since 1970. */

export interface Timetable {
  /** The first tick after a time, or Infinity. */
  after(time: number): number;
  /** The last tick up to a time, or -Infinity. */
  latest(time: number): number;
}

/**
 * The first and the last tick of each unbroken run of started ticks, in order. One highest tick would not do: after clocks
 * that were a year ahead, nothing would start for a year.
 */
export type StartedTicks = readonly (readonly [first: number, last: number])[];

/** A tick that is later than this starts only if no other has become due since. */
export const catchUpMs = 60_000;
const runsMax = 16;

/**
 * The tick to start next, which may be due already.
 *
 * @param since When this process began to follow the schedule.
 */
export function nextTick(timetable: Timetable, started: StartedTicks, since: number, now: number): number {
  // A new process also takes what its predecessor has just missed.
  const floor = Math.min(since, Math.max(since - catchUpMs, started[0]?.[0] ?? since));
  let tick = timetable.after(Math.max(floor, Math.min(now - catchUpMs, timetable.latest(now) - 1)));
  for (const [first, last] of started) if (first <= tick && tick <= last) tick = timetable.after(last);
  return tick;
}

export function withTick(timetable: Timetable, started: StartedTicks, tick: number): StartedTicks {
  const [before, later] = [started.filter(([first]) => first < tick), started.filter(([first]) => first > tick)];
  const previous = before.at(-1);
  const runs: StartedTicks =
    previous && timetable.after(previous[1]) === tick
      ? [...before.slice(0, -1), [previous[0], tick], ...later]
      : [...before, [tick, tick], ...later];
  return runs.length > runsMax ? [[runs[0]![0], runs[1]![1]], ...runs.slice(2)] : runs;
}
