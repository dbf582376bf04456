import { expect, test } from 'vitest';
import { open, take } from './open-logs.js';

test('a list keeps its place among the calls while a single log takes format 3', async () => {
  const log = await open();
  const positions = await Promise.all([log.append('a'), log.append(['b', 'c']), log.append([]), log.append('d')]);
  expect(positions).toEqual([1, [2, 3], [], 4]);
  expect(await take(log, 2, 3)).toEqual(['c', 'd']);
});

test.for([
  ['a wrong entry', ['a', 7], 'bytes or a string'],
  ['a hole', Array(2), 'bytes or a string'],
  ['too many bytes', ['a', 'b'.repeat(2 ** 20)], 'bytes in all'],
  ['too many entries', Array(10_001).fill(''), 'at most 10000 entries'],
])('a list with %s appends nothing', async ([, list, message]) => {
  const log = await open();
  await expect(log.append(list)).rejects.toThrow(message);
  expect(await log.append('first')).toBe(1);
});
