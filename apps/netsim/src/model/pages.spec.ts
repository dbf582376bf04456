import { expect, test } from 'vitest';
import { allPages, outOfOrder } from './pages.js';

test('pages grow up to a thousand memories, and one partial page makes the list partial', async () => {
  const listed = await allPages(20, async (limit, cursor) => ({
    outcome: 'ok',
    result: { memories: [`${limit} from ${cursor}`], partial: cursor === 'a', next: cursor ? { a: 'b' }[cursor] : 'a' },
  }));
  expect(listed.result).toEqual({ memories: ['20 from undefined', '160 from a', '1000 from b'], partial: true });
});

test('a list is complete, or fails, as its page does', async () => {
  for (const page of [{ outcome: 'ok', result: { memories: [], partial: false } }, { outcome: 'refused' }])
    expect(await allPages(1, async () => page)).toEqual(page);
});

test.each([
  ['id', 'a2 b1', undefined],
  ['id', 'a1 a2', 'a'],
  ['oldest', 'b1 a2 c2', undefined],
  ['oldest', 'a2 b1', 'b'],
  ['newest', 'c2 a2 b1', undefined],
  ['newest', 'a1 b1', 'b'],
])('by %s, the ids and times %s are out of order at %s', (order, list, wrong) => {
  const memories = list.split(' ').map(([id, when]) => ({ id, whenMs: Number(when) }));
  expect(outOfOrder(memories, order)?.id).toBe(wrong);
});
