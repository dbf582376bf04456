import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { pskSocket } from '../../node/tls/psk-socket.js';
import { onRead } from './socket-reads.js';

test.each([
  ['TCP', (socket) => socket],
  ['TLS', (socket, role) => pskSocket(socket, Buffer.alloc(32, 1), role)],
])('both ends of %s read all bytes into one buffer each, and see the end', async (_, wrap) => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const socket = connect(server.address().port, '127.0.0.1');
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
  const sent = Buffer.alloc(200_000, 'an uneven pattern');
  const results = [wrap(socket, 'caller'), wrap(accepted, 'called')].map(async (end) => {
    const [copies, buffers] = [[], new Set()];
    onRead(end, (bytes) => (copies.push(Buffer.from(bytes)), buffers.add(bytes.buffer)));
    end.write(sent, () => end.end());
    await once(end, 'close');
    return { isWhole: Buffer.concat(copies).equals(sent), buffers: buffers.size };
  });
  for (const result of await Promise.all(results)) expect(result).toEqual({ isWhole: true, buffers: 1 });
});
