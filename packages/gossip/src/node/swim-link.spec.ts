import { partsOf } from '@engram/kernel/internal/node';
import { expect, test, vi } from 'vitest';
import { SwimLink } from './swim-link.js';

test('messages that were lost do not count among those that wait for a member', async () => {
  const request = vi.fn().mockRejectedValue(new Error('reset'));
  const link = new SwimLink(
    'map',
    { name: 'a', members: { reachable: [] }, request, handle() {}, on() {} },
    partsOf(undefined),
  );
  link.start({ maySend: () => true, peersChanged() {} });
  const send = () => link.send('b', Uint8Array.of(1));
  await Promise.all(Array.from({ length: 70 }, send));
  expect(request).toHaveBeenCalledTimes(64);
  request.mockResolvedValue(undefined);
  expect(await send()).toBe('delivered');
});
