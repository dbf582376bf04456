import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openSharedMap } from '../index.js';

test('an abort ends the wait for a silent peer, and unlocks the directory', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'map-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const stop = new AbortController();
  const silent = createServer((socket) => {
    socket.on('error', () => undefined).resume();
    stop.abort(new Error('stopped'));
  });
  onTestFinished(() => void silent.close());
  await once(silent.listen(0, '127.0.0.1'), 'listening');

  const peers = [`127.0.0.1:${silent.address().port}`];
  await expect(openSharedMap(Math.max, { peers, directory, signal: stop.signal })).rejects.toThrow('stopped');
  await (await openSharedMap(Math.max, { directory })).close();
});

test('an abort after the opening leaves the map open', async () => {
  const stop = new AbortController();
  await using map = await openSharedMap(Math.max, { signal: stop.signal });
  stop.abort();
  expect(map.set('home', 1)).toBe(1);
});

test('a URL among the peers is left out with a warning, and the map syncs with the others', async () => {
  await using first = await openSharedMap(Math.max);
  first.set('home', 1);
  const warned = once(process, 'warning');
  await using second = await openSharedMap(Math.max, { peers: [first.address, `http://${first.address}`] });
  expect(second.get('home')).toBe(1);
  expect((await warned)[0].message).toContain('openSharedMap ignores a peer: option peers[1] must be');
});
