import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { unlessAborted } from './unless-aborted.js';

const never = new Promise<never>(() => undefined);

test('a wait ends with the reason of its signal, or with an error of the caller', async () => {
  const later = new AbortController();
  const waiting = unlessAborted(never, later.signal);
  later.abort(new Error('enough'));
  await expect(waiting).rejects.toThrow('enough');
  await expect(unlessAborted(Promise.resolve(1), later.signal, () => new Error('late'))).rejects.toThrow('late');
});

test('work that ends first decides, and leaves no listener on the signal', async () => {
  const { signal } = new AbortController();
  expect(await unlessAborted(Promise.resolve(1), signal)).toBe(1);
  await expect(unlessAborted(Promise.reject(new Error('failed')), signal)).rejects.toThrow('failed');
  await expect.poll(() => getEventListeners(signal, 'abort'), { timeout: 20_000 }).toEqual([]);
});
