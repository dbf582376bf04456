import { expect, test } from 'vitest';
import { Costs, inTurns, slicesOf } from './costs.js';

test('both sides get every slice, and take turns to go first', async () => {
  const turns: string[] = [];
  const sums = await inTurns(['a', 'b'], slicesOf([1, 2, 3], 2), async (side, slice) => {
    turns.push(side + slice.join(''));
    return slice.length * (side === 'a' ? 1 : 10);
  });
  expect(turns).toEqual(['a12', 'b12', 'b3', 'a3']);
  expect(sums).toEqual([3, 30]);
});

test('the ratio is the median of the ratios within rounds', () => {
  const costs = new Costs();
  costs.add('recall, ms', [10, 20], 10);
  costs.add('recall, ms', [20, 10], 10);
  costs.add('recall, ms', [40, 60], 10);
  expect(costs.render('CPU').split('\n')[1]).toMatch(/^recall, ms +2\.00 +2\.00 +1\.50 +0\.50 to 2\.00$/);
});
