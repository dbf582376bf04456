import { expect, onTestFinished, test, vi } from 'vitest';
import { LongWork, nextTurn, turnForShortWork } from './long-work.js';

test('long work lets other work run, and all long tasks together take one turn at a time', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  try {
    let turns = 0;
    let running = true;
    const count = (): void => {
      turns += 1;
      if (running) setImmediate(count);
    };
    setImmediate(count);
    const seen = await Promise.all(
      [0, 1, 2].map(async () => {
        const work = new LongWork();
        await work.step();
        const before = turns;
        vi.advanceTimersByTime(10);
        await work.step();
        return turns - before;
      }),
    );
    running = false;
    expect(seen[0]).toBeLessThan(seen[1]!);
    expect(seen[1]).toBeLessThan(seen[2]!);
  } finally {
    vi.useRealTimers();
  }
});

test('many short tasks at once let other work run as well', async () => {
  // A turn that an earlier test has begun must end first.
  await nextTurn();
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const order: string[] = [];
  const busy = async (name: string): Promise<void> => {
    await turnForShortWork();
    vi.advanceTimersByTime(3);
    order.push(name);
  };
  const work = Promise.all(['a', 'b', 'c', 'd'].map(busy));
  setImmediate(() => order.push('another request'));
  await work;
  expect(order.indexOf('another request')).toBe(1);
  expect(order.filter((name) => name !== 'another request')).toEqual(['a', 'b', 'c', 'd']);
});
