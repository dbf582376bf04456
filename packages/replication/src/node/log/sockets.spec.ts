import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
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
  const callers = [new Keyring(old), new Keyring(old)];
  const open = callers.map((ring) => machineSockets(ring).connect(address, 'a') as Socket);
  await Promise.all(open.map((socket) => once(socket, 'data')));
  const closed = open.map((socket) => new Promise((resolve) => socket.on('error', resolve).on('close', resolve)));
  callers[0]!.replace(next);
  await closed[0];
  keyring.replace(next);
  await closed[1];
  expect(await accepted()).toEqual([false, true]);
});
