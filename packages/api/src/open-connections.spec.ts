import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { OpenConnections } from './open-connections.js';

const from = (remoteAddress: string): Socket => Object.assign(new EventEmitter(), { remoteAddress }) as Socket;

test('connections are counted together and by address until they are closed', () => {
  const open = new OpenConnections();
  const first = from('10.0.0.1');
  expect(open.admit(first, 3, 2)).toBe(true);
  expect(open.admit(from('10.0.0.1'), 3, 2)).toBe(true);
  expect(open.admit(from('10.0.0.1'), 3, 2)).toBe(false);
  expect(open.admit(from('10.0.0.2'), 3, 2)).toBe(true);
  expect(open.admit(from('10.0.0.3'), 3, 2)).toBe(false);
  first.emit('close');
  expect(open.admit(from('10.0.0.3'), 3, 2)).toBe(true);
});

test('an address gets back the place of each connection that closes', () => {
  const [open, sockets] = [new OpenConnections(), [from('a'), from('a')]];
  for (const socket of sockets) open.admit(socket, 9, 2);
  for (const socket of sockets) socket.emit('close', true);
  expect([1, 2, 3].map(() => open.admit(from('a'), 9, 2))).toEqual([true, true, false]);
});
