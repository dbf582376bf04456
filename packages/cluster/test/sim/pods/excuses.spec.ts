import { expect, test } from 'vitest';
import { overusedExcuses } from './excuses.js';

test.each([
  [1, 1, 0],
  [15, 500, 0],
  [30, 500, 1],
])('%i excused seeds of %i break %i ceilings', (excused, length, broken) => {
  expect(overusedExcuses(Array.from({ length }, (_, at) => (at < excused ? 'SIGKILL' : undefined)))).toHaveLength(
    broken,
  );
});
