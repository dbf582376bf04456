import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { generateKey, Keyring } from '@engram/kernel/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { machineSockets } from './sockets.js';

test('a replica accepts a key from its installation until its removal', async () => {
  const free = createServer().listen(0, '127.0.0.1');
  await once(free, 'listening');
  const address = `127.0.0.1:${(free.address() as AddressInfo).port}`;
  await once(free.close(), 'close');
  const [old, next] = [generateKey(), generateKey()];
  const keyring = new Keyring(old);
  const server = await machineSockets(keyring).listen(address, (socket) => {
    socket.on('error', () => undefined);
    socket.write(Uint8Array.of(1));
  });
  onTestFinished(async () => void (await server.close()));
  const isAccepted = (key: string): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = machineSockets(new Keyring(key)).connect(address, 'a');
      socket.on('data', () => (resolve(true), socket.destroy()));
      socket.on('error', () => resolve(false));
    });
  const accepted = () => Promise.all([old, next].map(isAccepted));
  expect(await accepted()).toEqual([true, false]);
  keyring.install(next);
  expect(await accepted()).toEqual([true, true]);
  keyring.replace(next);
  expect(await accepted()).toEqual([false, true]);
});
