import { getEventListeners, once } from 'node:events';
import { expect, test } from 'vitest';
import { withAnySignal } from './any-signal.js';

const reasonOf = async (signal: AbortSignal) => (signal.aborted || (await once(signal, 'abort')), signal.reason);

test('calls share one listener of a signal, hear its reason, and leave nothing in it', async () => {
  const shutdown = new AbortController();
  const calls = Array.from({ length: 20 }, () => withAnySignal([undefined, shutdown.signal], reasonOf));
  await expect(withAnySignal([shutdown.signal], () => Promise.reject(new Error('failed')))).rejects.toThrow('failed');
  expect(getEventListeners(shutdown.signal, 'abort')).toHaveLength(1);
  shutdown.abort('stop');
  expect(new Set(await Promise.all(calls))).toEqual(new Set(['stop']));
  expect(getEventListeners(shutdown.signal, 'abort')).toEqual([]);
});

test('a signal that has aborted already counts', async () => {
  expect(await withAnySignal([new AbortController().signal, AbortSignal.abort('early')], reasonOf)).toBe('early');
});
