/** `replicated()` over the map's own port. The faults of networks are in tools/e2e/shared-map. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, createServer as createRelay } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { openSharedMap } from '../index.js';

const portOf = (address: string): number => Number(address.split(':')[1]);
const isPending = (promise: Promise<unknown>) => Promise.race([promise.then(() => false), sleep(100, true)]);

async function neverReplicates(map): Promise<void> {
  const controller = new AbortController();
  const waiting = map.replicated({ signal: controller.signal });
  expect(await isPending(waiting)).toBe(true);
  controller.abort(new Error('enough'));
  await expect(waiting).rejects.toThrow('enough');
}

describe.each([true, false])('with a merge: %s', (hasMerge) => {
  async function open(options = {}, merges = hasMerge) {
    const map = await (merges ? openSharedMap(Math.max, options) : openSharedMap(options));
    onTestFinished(async () => {
      using _warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
      await map.close();
    });
    return map;
  }

  test('the peer has each set and delete when the call resolves', async () => {
    const peer = await open();
    const map = await open({ peers: [peer.address] });
    for (let value = 1; value <= 20; value++) {
      map.set(`key ${value}`, value);
      map.delete(`key ${value - 1}`);
      await map.replicated();
      expect([...peer]).toEqual([[`key ${value}`, value]]);
    }
  });

  test('without a peer, the call waits for one, unless nothing was written', async () => {
    const map = await open();
    await map.replicated();
    map.set('key', 1);
    await neverReplicates(map);
    const waiting = map.replicated();
    const peer = await open();
    map.setPeers([peer.address]);
    await waiting;
    expect(peer.get('key')).toBe(1);
  });

  test('a close rejects the call if no peer takes the writes, and resolves it if one does', async () => {
    const [alone, leaving, heir] = [await open(), await open(), await open()];
    for (const map of [alone, leaving]) map.set('key', 1);
    const rejected = expect(alone.replicated()).rejects.toMatchObject({ code: 'shutting_down' });
    await alone.close();
    await rejected;
    await expect(alone.replicated()).rejects.toMatchObject({ code: 'shutting_down' });
    leaving.setPeers([heir.address]);
    await leaving.close();
    await leaving.replicated();
  });

  test('the own process under another address confirms nothing', async () => {
    const map = await open();
    const relay = createRelay((socket) => {
      const onward = connect(portOf(map.address), '127.0.0.1');
      for (const end of [socket, onward]) end.on('error', () => undefined);
      socket.pipe(onward).pipe(socket);
    });
    onTestFinished(() => void relay.close());
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    map.setPeers([`127.0.0.1:${relay.address().port}`]);
    await once(map, 'equal');
    map.set('key', 1);
    await neverReplicates(map);
  });

  test('a map of the other kind confirms nothing, and both report each other at once', async () => {
    const [map, other] = [await open(), await open({}, !hasMerge)];
    const reports = Promise.all([map, other].map((each) => once(each, 'peer-reported')));
    map.setPeers([other.address]);
    for (const [{ reason }] of await reports) expect(reason).toContain('its map of this name has');
    map.set('key', 1);
    await neverReplicates(map);
  });

  test('another program at the address of a peer confirms nothing', async () => {
    const peer = await open();
    const map = await open({ peers: [peer.address] });
    await peer.close();
    const stranger = createServer((_, response) => response.end());
    onTestFinished(() => void stranger.close());
    await once(stranger.listen(portOf(peer.address), '127.0.0.1'), 'listening');
    map.set('key', 1);
    await neverReplicates(map);
    stranger.close().closeAllConnections();
  });
});

test('a peer whose merge refuses the value confirms nothing, and another peer does', async () => {
  using _warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await using picky = await openSharedMap(() => expect.unreachable());
  picky.set('key', 1);
  await using map = await openSharedMap(Math.max, { peers: [picky.address] });
  map.set('key', 2);
  await neverReplicates(map);
  await using other = await openSharedMap(Math.max);
  map.setPeers([picky.address, other.address]);
  await map.replicated();
  expect(other.get('key')).toBe(2);
});
