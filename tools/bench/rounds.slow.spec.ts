import { expect, it } from 'vitest';
import { coresPerMachine } from './peers/projection.js';
import { renderFigure } from './report.js';
import { inTurns, ratioOf } from './rounds.js';

it('reverses the order in every other round', async () => {
  const order: string[] = [];
  await inTurns({ progress: () => undefined }, ['a', 'b'], 3, async (side) => order.push(side));
  expect(order.join('')).toBe('abbaab');
});

it('prints the median ratio of paired rounds with its spread, both sides and the verdict', () => {
  const finding = ratioOf('rate', [100, 600, 900], [100, 200, 450], '/s', { atLeast: 2.5 });
  expect(renderFigure({ name: '', title: '', bars: [], findings: [finding], notes: [] })[1]).toBe(
    '  rate      2.00 ×  (rounds 1.00 × to 3.00 ×)  600 per second against 200 per second  aim at least 2.50 ×: MISSED',
  );
});

it('projects the cores of five machines from 30 000 writes and 70 000 recalls per second', () => {
  expect(coresPerMachine(500, 1_000)).toBe((15 + 70) / 5);
});
