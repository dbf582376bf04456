import { expect, test } from 'vitest';
import { renderGrowth, unexcused } from './report.js';

const excuse = { used: 10, because: 'it scans' };
const costs = (used, written = [0, 0, 0, 0]) => used.map((cpuMs, at) => ({ cpuMs, writtenBytes: written[at] }));

test.each([
  ['twice the cost', costs([1, 2, 2, 4]), undefined, []],
  ['more than that', costs([1, 3, 2, 3]), undefined, ['used, by size']],
  ['growth only when old', costs([2, 2, 1, 3]), undefined, ['used, by size']],
  ['growth up to the bound', costs([1, 10, 1, 10]), excuse, []],
  ['growth beyond it', costs([1, 11, 1, 11]), excuse, ['used, by size']],
  ['another column', costs([1, 1, 1, 1], [200, 900, 200, 900]), excuse, ['written, by size']],
  ['a few bytes', costs([1, 1, 1, 1], [1, 90, 1, 200]), undefined, []],
  ['a leak', [1, 1, 3, 3].map((ramBytes) => ({ ramBytes })), excuse, ['used, by age']],
])('%s is judged by column and bound', (_, row, given, expected) => {
  expect(unexcused(row, given)).toEqual(expected);
});

test('the table gives a reason only where it covers the growth', () => {
  const table = (used) => renderGrowth('log', { excuses: { read: excuse } }, 10, new Map([['read', costs(used)]]));
  expect(table([1, 5, 1, 5])).toContain('| it scans |');
  expect(table([1, 1, 5, 5])).toContain('| **unexcused: used, by age** |');
});
