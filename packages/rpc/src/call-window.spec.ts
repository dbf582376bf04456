import { EngramError } from '@engram/kernel';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CallWindow } from './call-window.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

test.each([Infinity, 200])(
  'at three times the capacity of a node that queues %d ms, little is sent in vain @slow',
  async (queueMs) => {
    const calls = new CallWindow();
    const tookMs: number[] = [];
    let [freeMs, refused] = [0, 0];
    const serve = async (beganMs: number): Promise<void> => {
      if (freeMs - performance.now() > queueMs) {
        refused += 1;
        throw new EngramError('overloaded', 'full');
      }
      freeMs = Math.max(freeMs, performance.now()) + 5;
      tookMs.push(freeMs - beganMs);
      await new Promise((resolve) => setTimeout(resolve, freeMs - performance.now()));
    };
    for (let ms = 0; ms < 4_000; ms += 100) {
      const beganMs = performance.now();
      for (let at = 0; at < 60; at++) calls.run(2_000, () => serve(beganMs)).catch(() => undefined);
      await vi.advanceTimersByTimeAsync(100);
    }
    expect(tookMs.length).toBeGreaterThan(800);
    expect(Math.max(...tookMs)).toBeLessThan(2_000);
    expect(refused).toBeLessThan(200);
  },
);

test('calls whose connection has broken leave the window', async () => {
  const [calls, send] = [new CallWindow(), vi.fn().mockRejectedValue(new EngramError('unavailable', 'reset'))];
  for (let at = 0; at < 200; at++) calls.run(2_000, send).catch(() => undefined);
  await vi.advanceTimersByTimeAsync(0);
  expect(send).toHaveBeenCalledTimes(200);
});

test('a window that refusals have shrunk grows by one call for sixteen responses', async () => {
  const [calls, refusal] = [new CallWindow(), new EngramError('overloaded', 'full')];
  for (let at = 0; at < 112; at++) await calls.run(2_000, () => Promise.reject(refusal)).catch(() => undefined);
  for (let at = 0; at < 16; at++) await calls.run(2_000, async () => undefined);
  const send = vi.fn(() => new Promise(() => {}));
  for (let at = 0; at < 20; at++) void calls.run(2_000, send);
  expect(send).toHaveBeenCalledTimes(17);
});

test('a waiting call is not sent with less time left than responses take', async () => {
  const calls = new CallWindow();
  for (let at = 0; at < 16; at++) await calls.run(2_000, async () => void vi.advanceTimersByTime(1_000));
  const response = new Promise((resolve) => setTimeout(resolve, 1_000));
  for (let at = 0; at < 128; at++) void calls.run(2_000, () => response);
  const outcomes = [1_500, 5_000].map((ms) => calls.run(ms, async () => 'sent').catch(({ code }) => code));
  vi.advanceTimersByTime(1_000);
  expect(await Promise.all(outcomes)).toEqual(['deadline_exceeded', 'sent']);
});
