import { parseNodeId } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { connectTo, identity, startPeer } from '../test/peers.js';
import { callPeer } from './index.js';

test('a stream that must end does so even if its work never finishes', async () => {
  const idle = { received() {}, closed() {}, draining() {} };
  const peer = await startPeer({
    channel: 'forwarding',
    accept: (_, stream) => ({ ...idle, opened: () => stream.drain('its key was removed') }),
  });
  onTestFinished(async () => void (await peer.close()));
  const call = { channel: 'forwarding', self: identity('n1'), peer: parseNodeId('n2') } as const;
  const end = await new Promise((closed) => callPeer(connectTo(peer.address), call, { ...idle, closed }));
  expect(end).toMatchObject({ by: 'peer' });
});
