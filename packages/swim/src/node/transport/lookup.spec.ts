import { expect, test } from 'vitest';
import { lookupWithin, sharedLookup } from './lookup.js';

test('retries wait for a lookup that hangs, and begin another once it has ended', async () => {
  const calls: { resolve(addresses: string[]): void; reject(error: Error): void }[] = [];
  const lookup = sharedLookup(() => new Promise((resolve, reject) => calls.push({ resolve, reject })));
  for (let tries = 0; tries < 3; tries++) await expect(lookupWithin(lookup, 'peer', 1)).rejects.toThrow('not resolved');
  const waiting = lookup('peer');
  expect(calls).toHaveLength(1);
  calls[0].reject(new Error('EAI_AGAIN'));
  await expect(waiting).rejects.toThrow('EAI_AGAIN');
  const again = lookup('peer');
  calls[1].resolve(['127.0.0.1']);
  expect(await again).toEqual(['127.0.0.1']);
});
