import { expect, test } from 'vitest';
import { ClockJudge } from './clock-judge.js';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const yearMs = 365 * dayMs;
const startMs = Date.UTC(2026, 0, 1);

function machine(wrongByMs = 0) {
  const now = { wallMs: startMs + wrongByMs, monotonicMs: 0 };
  const judge = new ClockJudge(now, hourMs);
  return {
    now,
    judge,
    /** Runs a round each minute, and returns the times up to which they could expire. */
    run(minutes: number): number[] {
      return Array.from({ length: minutes }).flatMap(() => {
        now.wallMs += minuteMs;
        now.monotonicMs += minuteMs;
        return judge.expiryMs(now) ?? [];
      });
    },
  };
}

const right = { offsetMs: startMs, isSteady: true };

test('a clock that jumps and is corrected expires nothing in between, and goes on at once', () => {
  const { now, judge, run } = machine();
  now.wallMs += yearMs;
  expect([run(59), judge.doubt(now)]).toEqual([[], expect.stringContaining('365 days ahead')]);
  now.wallMs -= yearMs;
  expect([run(1), judge.doubt(now)]).toEqual([[startMs + hourMs], undefined]);
});

test('a laptop stamps the new time right after its sleep, and expires again after an hour', () => {
  const { now, judge, run } = machine();
  now.wallMs += 7 * dayMs;
  expect(judge.stampMs(now)).toBe(now.wallMs);
  expect(run(61)).toEqual([now.wallMs]);
  expect(judge.doubt(now)).toBeUndefined();
});

test('a laptop that is never awake for an hour expires up to the time that has lasted', () => {
  const { now, run } = machine();
  const times = [1, 2, 3, 4].flatMap(() => ((now.wallMs += dayMs), run(20)));
  expect(times).toEqual([startMs + dayMs + 61 * minuteMs]);
});

test('a slow drift is no jump', () => {
  const { now, run } = machine();
  expect(Array.from({ length: 100 }).flatMap(() => ((now.wallMs += 5_000), run(1)))).toHaveLength(100);
});

test('a clock that jumps back does not make new memories old', () => {
  const { now, judge, run } = machine();
  now.wallMs -= yearMs;
  expect([run(10), judge.stampMs(now)]).toEqual([[], startMs + 10 * minuteMs]);
});

test.each([
  [yearMs, startMs + yearMs],
  [-yearMs, startMs],
])('a start %i ms from the last run expires nothing for ten minutes', (byMs, stampMs) => {
  const { now, judge, run } = machine(byMs);
  judge.resume(now, startMs);
  expect([judge.stampMs(now), run(9)]).toEqual([stampMs, []]);
  expect(run(1)).toEqual([now.wallMs]);
});

test.each([yearMs, -yearMs])('a node that is %i ms from the majority uses its time, and never expires', (byMs) => {
  const { now, judge, run } = machine(byMs);
  judge.compare(now, [right, right]);
  expect([judge.stampMs(now), run(200)]).toEqual([startMs, []]);
  now.wallMs -= byMs;
  expect(run(1)).toHaveLength(1);
});

test('of two nodes that disagree, neither expires', () => {
  const { now, judge, run } = machine();
  judge.compare(now, [{ ...right, offsetMs: startMs + yearMs }]);
  expect([run(200), judge.doubt(now)]).toEqual([[], expect.stringContaining('no majority')]);
});

test('a jump is confirmed by a node that has not jumped, and not by one that has', () => {
  for (const isSteady of [true, false]) {
    const { now, judge, run } = machine(-dayMs);
    now.wallMs += dayMs;
    judge.compare(
      now,
      [right, right].map((told) => ({ ...told, isSteady })),
    );
    expect(run(1)).toHaveLength(Number(isSteady));
  }
});

test('of two nodes that disagree, the one that is behind stamps the time of the other, unless that is in doubt', () => {
  const { now, judge } = machine(-yearMs);
  judge.compare(now, [right]);
  expect([judge.stampMs(now), judge.expiryMs(now)]).toEqual([startMs, undefined]);
  judge.compare(now, [{ ...right, isSteady: false }]);
  expect(judge.stampMs(now)).toBe(now.wallMs);
});

test.each([
  ['119 min', 119 * minuteMs],
  ['2 hours', 2 * hourMs],
  ['2 days', 2 * dayMs],
])('a jump back by %s is named', (span, ms) => {
  const { now, judge } = machine();
  now.wallMs -= ms;
  expect(judge.doubt(now)).toContain(`has jumped ${span} back`);
});

test.each([
  ['its own jump', yearMs, [right], startMs],
  ['the clock of one other node', 0, [{ ...right, offsetMs: startMs + yearMs }], startMs],
  ['a jump that the majority lacks', yearMs, [right, right], startMs],
  ['a jump that the majority shares', yearMs, [{ offsetMs: startMs + yearMs, isSteady: false }], startMs + yearMs],
  ['a jump of the only node', yearMs, [], startMs + yearMs],
])(
  'after %s, memories are hidden by the time of a majority, or else by the one that was believed',
  (_, byMs, others, ms) => {
    const { now, judge } = machine();
    now.wallMs += byMs;
    judge.compare(now, others);
    expect(judge.comparedMs(now)).toBe(ms);
  },
);
