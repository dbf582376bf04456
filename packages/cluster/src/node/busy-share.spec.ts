import { instant, type Clock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { BusyShare } from './busy-share.js';

test('the share is that of the last window, and falls during a rest', () => {
  let [atMs, idleMs] = [500, 400];
  const share = new BusyShare({ now: () => instant(atMs * 1_000), idleMs: () => idleMs } as Clock);
  const after = (ms: number, ofThemIdle: number): number => {
    [atMs, idleMs] = [atMs + ms, idleMs + ofThemIdle];
    return share.read();
  };
  expect([after(100, 25), after(10, 10), after(990, 990)]).toEqual([0.75, 0.75, 0]);
});
