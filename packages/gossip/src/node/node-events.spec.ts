import { on, once } from 'node:events';
import { expect, test } from 'vitest';
import { openSharedMap } from '../index.js';

test('once and on of node:events yield the changes of a map without a merge', async () => {
  await using map = await openSharedMap();
  const [first, all] = [once(map, 'change'), on(map, 'change')];
  map.set('a', 1).set('b', 2);
  expect(await first).toMatchObject([{ key: 'a', value: 1 }]);
  expect((await all.next()).value).toMatchObject([{ key: 'a' }]);
  expect((await all.next()).value).toMatchObject([{ key: 'b' }]);
});

test('once of node:events waits for an event of a map with a merge', async () => {
  await using map = await openSharedMap(Math.max);
  await using peer = await openSharedMap(Math.max, { peers: [map.address] });
  const received = once(map, 'received');
  peer.set('a', 1);
  expect(await received).toMatchObject([{ keys: ['a'] }]);
});
