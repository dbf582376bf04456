import { expect, test } from 'vitest';
import { cronTimetable } from './cron-timetable.js';
import { nextTick, withTick } from './started-ticks.js';

const inMs = (seconds) => (Array.isArray(seconds) ? seconds.map(inMs) : 1_000 * seconds);
const [often, hourly] = ['*/10 * * * * *', '0 * * * *'].map((pattern) => cronTimetable(pattern, 'UTC', 0));

test.each([
  ['a new schedule takes nothing from the past', often, [], 105, 105, 110],
  ['a successor takes what was just missed', often, [[10, 80]], 105, 105, 90],
  ['but nothing older than a minute', often, [[10, 20]], 105, 105, 50],
  ['and no old tick from before its start', hourly, [[0, 0]], 4_000, 4_000, 7_200],
  ['after an outage, the latest tick starts however late', hourly, [[0, 0]], 0, 9_000, 7_200],
  ['a started tick does not start again', often, [[110, 110]], 105, 110, 120],
  ['ticks of clocks that were ahead block no others', often, [[900, 990]], 105, 105, 110],
])('%s', (_, timetable, started, since, now, expected) => {
  expect(nextTick(timetable, ...inMs([started, since, now]))).toBe(inMs(expected));
});

const apart = (count) => Array.from({ length: count }, (_, at) => [20 * at, 20 * at]);

test.each([
  [
    'extends a run',
    [
      [0, 0],
      [20, 30],
      [90, 90],
    ],
    40,
    [
      [0, 0],
      [20, 40],
      [90, 90],
    ],
  ],
  [
    'begins one',
    [[90, 90]],
    40,
    [
      [40, 40],
      [90, 90],
    ],
  ],
  ['begins the last one that fits', apart(15), 300, apart(16)],
  ['makes the oldest two one', apart(16), 320, [[0, 20], ...apart(17).slice(2)]],
])('a tick %s', (_, started, tick, expected) => {
  expect(withTick(often, inMs(started), inMs(tick))).toEqual(inMs(expected));
});

test.each([
  [19_999, 10_000],
  [20_000, 20_000],
])('the latest tick at %i is %i', (time, tick) => {
  expect(often.latest(time)).toBe(tick);
});
