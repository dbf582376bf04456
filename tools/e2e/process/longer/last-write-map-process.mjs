/** One process of a service with flags, presence and a blocklist. Its parent calls the functions of `calls`. */
import { Socket as DatagramSocket } from 'node:dgram';
import { subscribe } from 'node:diagnostics_channel';
import { openSharedMap } from '@engram/gossip';
import { createSwim } from '@engram/swim';

const { index, ports, overSwim, aheadMs } = JSON.parse(process.argv[2]);
const realNow = Date.now;
Date.now = () => realNow() + aheadMs;

let isCutOff = false;
const sockets = new Set();
for (const channel of ['net.client.socket', 'net.server.socket'])
  subscribe(channel, ({ socket }) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
    if (isCutOff) process.nextTick(() => socket.destroy());
  });
const { send, emit } = DatagramSocket.prototype;
DatagramSocket.prototype.send = function (...parts) {
  if (!isCutOff) send.apply(this, parts);
  else if (typeof parts.at(-1) === 'function') process.nextTick(parts.at(-1), null);
};
DatagramSocket.prototype.emit = function (name, ...parts) {
  return isCutOff && name === 'message' ? false : emit.call(this, name, ...parts);
};

/** Each process has three ports in a row, one for each map. */
function addressesOf(map) {
  const peers = ports.filter((_port, at) => at % 3 === map).map((port) => `127.0.0.1:${port}`);
  return { listen: peers[index], peers };
}

const swim = overSwim ? await createSwim({ cluster: 'shop', name: `n${index}`, ...addressesOf(0) }) : undefined;
await swim?.join();
const maps = {};
for (const [at, name] of ['flags', 'online', 'blocked'].entries())
  maps[name] = await openSharedMap({ name, ...(swim ? { swim } : addressesOf(at)) });

const calls = {
  set: (map, key, value, options) => maps[map].set(key, value, options).size,
  delete: (map, key) => maps[map].delete(key),
  read: () => Object.fromEntries(Object.entries(maps).map(([name, map]) => [name, Object.fromEntries(map)])),
  cutOff(isCut) {
    isCutOff = isCut;
    if (isCut) for (const socket of sockets) socket.destroy();
  },
  async close() {
    for (const map of Object.values(maps)) await map.close();
    await swim?.close();
  },
};

process.on('message', async ([name, ...parts]) => process.send({ result: await calls[name](...parts) }));
process.on('disconnect', () => process.exit());
process.send({ result: calls.read() });
