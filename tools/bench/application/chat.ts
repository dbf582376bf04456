/** One process of a chat on Socket.IO, which passes each message to a room. It reports its port. */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Server, type ServerOptions } from 'socket.io';
import type { Backend } from './lab.js';

const backend: Backend = JSON.parse(process.argv[2]!);

async function openAdapter(): Promise<ServerOptions['adapter']> {
  if (typeof backend === 'string') {
    const client = await (await import('redis')).createClient({ url: backend }).connect();
    return (await import('@socket.io/redis-adapter')).createAdapter(client, await client.duplicate().connect());
  }
  const cluster = (await import('@engram/cluster')).openCluster(backend);
  await cluster.ready();
  return (await import('@engram/cluster/socket.io')).socketIoAdapter(cluster);
}

const server = createServer();
const io = new Server(server, { adapter: await openAdapter() });
io.on('connection', (socket) => {
  void socket.join(socket.handshake.auth['room']);
  socket.on('say', (room: string, id: number, text: string) => io.to(room).emit('said', id, text));
  socket.on('count', async (respond: (servers: number) => void) => respond(await io.sockets.adapter.serverCount()));
});
server.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port));
process.on('disconnect', () => process.exit());
