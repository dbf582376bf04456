import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { TurnPace } from './turn-pace.js';

function pauseMs(pace: TurnPace, circumstances = {}): number {
  pace.changed(10, { rivals: 2, isVoter: true, isFailoverNear: false, ...circumstances }, instant(0));
  return pace.earliest(instant(0)) / 1_000;
}

test.each([
  [{}, 0],
  [{ isVoter: false }, 20],
  [{ isVoter: false, rivals: 60 }, 500],
  [{ isFailoverNear: true }, 500],
])('with %j, a change of 10 ms is followed by a pause of %i ms', (circumstances, ms) => {
  expect(pauseMs(new TurnPace(), circumstances)).toBe(ms);
});

test('a voter shares the register for eight changes after a collision', () => {
  const pace = new TurnPace();
  pace.collided();
  expect(Array.from({ length: 9 }, () => pauseMs(pace))).toEqual([...Array(8).fill(20), 0]);
});
