import { expect, test } from 'vitest';
import { ReplayWindow, replayWindowSize as size } from './replay-window.js';

const accepted = (...counters: number[]): boolean[] => {
  const window = new ReplayWindow();
  return counters.map((counter) => window.accept(counter));
};

test('each counter is accepted once, in any order', () => {
  expect(accepted(0, 40, 8, 39, 0, 40, 8, 39)).toEqual([true, true, true, true, false, false, false, false]);
});

test('a counter behind the window is refused, also if it was never seen', () => {
  expect(accepted(size + 5, 6, 5, 4)).toEqual([true, true, false, false]);
});

test('a window that slides forgets only what it leaves behind', () => {
  expect(accepted(1, 9, size + 2, size + 1, 9)).toEqual([true, true, true, true, false]);
  expect(accepted(1, 3 * size + 2, 3 * size + 1)).toEqual([true, true, true]);
});
