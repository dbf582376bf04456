import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { ManualClock } from '../index.js';
import { sleep } from './sleep.js';
import { systemClock } from './system-clock.js';

test('a sleep ends as soon as its signal aborts, also if it has aborted before', async () => {
  const stop = new AbortController();
  const sleeping = sleep(new ManualClock(), 1_000, stop.signal);
  stop.abort();
  await expect(sleeping).resolves.toBeUndefined();
  await expect(sleep(new ManualClock(), 1_000, stop.signal)).resolves.toBeUndefined();
});

test('a sleep that has ended leaves no listener on its signal', async () => {
  const { signal } = new AbortController();
  await sleep(systemClock, 0, signal);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
