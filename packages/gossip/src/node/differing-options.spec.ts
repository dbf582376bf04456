/** Each option that differs between processes either works, or is reported at once. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { generateKey } from '@engram/kernel/internal/node';
import { expect, test, vi } from 'vitest';
import { openSharedMap } from '../index.js';

test.each([
  [{ key: generateKey() }, {}],
  [{}, { key: generateKey() }],
])('a map with a key and one without do not open from each other: %#', async (first, second) => {
  await using source = await openSharedMap(first);
  await expect(openSharedMap({ ...second, peers: [source.address] })).rejects.toThrow('it has another key');
});

test('a map with another name is reported', async () => {
  await using source = await openSharedMap({ name: 'flags' });
  await using map = await openSharedMap({ name: 'flag', peers: [source.address] });
  expect(await once(map, 'peer-reported')).toMatchObject([{ reason: expect.stringContaining('the map flags') }]);
});

test.each([{}, { key: generateKey() }])(
  'another program is not taken for a map with another key: %#',
  async (options) => {
    await using program = createServer((_, response) => response.end(`<html>${'x'.repeat(100_000)}`));
    await once(program.listen(0, '127.0.0.1'), 'listening');
    const peers = [`127.0.0.1:${(program.address() as AddressInfo).port}`];
    await using map = await openSharedMap({ ...options, peers });
    const [{ reason }] = await once(map, 'peer-reported');
    expect(reason).toBe(`it is no shared map, and answered 200: <html>${'x'.repeat(194)}`);
    expect(map.status()).toMatchObject({ loaded: false, peers: [{ reachable: false }] });
  },
);

test('peers with other limits, times and markers stay equal', async () => {
  await using first = await openSharedMap(Math.max, { messageBytesMax: 1, answerMs: 5_000, collectDeletes: true });
  for (let key = 0; key < 20; key++) first.set(`${key}`, key);
  await using second = await openSharedMap(Math.max, { peers: [first.address], intervalMs: 50, quietMaxMs: 10 });
  second.delete('0');
  first.delete('1');
  await Promise.all([first.replicated(), second.replicated()]);
  expect([first.size, new Map(first)]).toEqual([18, new Map(second)]);
});

test('a limit above that of the peers does not make a message too large for them @slow', async () => {
  using _warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await using source = await openSharedMap({ messageBytesMax: 2 ** 30 });
  for (let key = 0; key < 18; key++) source.set(`${key}`, 'x'.repeat(1_000_000));
  await using map = await openSharedMap({ peers: [source.address] });
  expect(map.size).toBe(18);
});
