import { expect, test } from 'vitest';
import { LogTail } from './log-tail.js';

const at = (epoch: number, seq: number) => ({ epoch, seq });

/** Whether each entry was needed. */
function added(tail: LogTail, ...entries: (readonly [number, number])[]): boolean[] {
  return entries.map(([epoch, seq]) => tail.add(at(epoch, seq)));
}

test('a partition that nobody has written since needs no entries', () => {
  for (const position of [at(0, 0), at(3, 70)]) {
    const tail = new LogTail(position, position);
    expect([tail.isComplete, tail.add(at(3, 71))]).toEqual([true, false]);
  }
});

test('the entries after the state are needed, up to the cut', () => {
  const tail = new LogTail(at(1, 5), at(1, 7));
  expect(added(tail, [1, 4], [1, 5], [1, 6])).toEqual([false, false, true]);
  expect(tail.isComplete).toBe(false);
  expect(added(tail, [1, 7], [1, 8])).toEqual([true, false]);
  expect(tail).toMatchObject({ isComplete: true, hasGap: false, at: at(1, 7) });
});

test('a missing entry is a gap, and nothing after it is needed', () => {
  const tail = new LogTail(at(1, 5), at(1, 9));
  expect(added(tail, [1, 7], [1, 8], [1, 9])).toEqual([false, false, false]);
  expect(tail).toMatchObject({ isComplete: false, hasGap: true });
});

test('the log of a new primary may end before the cut: the next epoch shows it', () => {
  const tail = new LogTail(at(1, 5), at(1, 9));
  expect(added(tail, [1, 6], [1, 7], [2, 8], [2, 9])).toEqual([true, true, false, false]);
  expect(tail).toMatchObject({ isComplete: true, at: at(1, 7) });
});

test('a new primary may have fewer entries than the state that the former one gave', () => {
  const tail = new LogTail(at(1, 9), at(2, 8));
  expect(added(tail, [1, 6], [2, 7], [2, 8])).toEqual([false, true, true]);
  expect(tail.isComplete).toBe(true);
});

test('a new primary that begins too late leaves a gap', () => {
  const tail = new LogTail(at(1, 5), at(2, 20));
  expect(added(tail, [2, 12])).toEqual([false]);
  expect(tail.hasGap).toBe(true);
});
