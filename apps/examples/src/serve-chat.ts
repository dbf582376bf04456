// One process of the chat, for all recipes of docs/deploy.md. It needs no signal handler.
import { hostname } from 'node:os';
import { openCluster } from '@engram/cluster';
import { startChat } from './chat.js';

const { PEERS, CLUSTER_KEY, DATA } = process.env;
const { CHAT_NAME = hostname(), HOST = '127.0.0.1', ANNOUNCE = '* * * * *' } = process.env;
const PORT = process.env['PORT'] || '8300';

const cluster = openCluster({ peers: PEERS, key: CLUSTER_KEY, directory: DATA });
await cluster.ready();
// The first process chooses the secret that signs the cookies.
const secret = await cluster.store<string>('settings').update('secret', (known) => known ?? crypto.randomUUID());
const { server } = startChat(cluster, { name: CHAT_NAME, secret: secret!, announce: ANNOUNCE });
server.listen(Number(PORT), HOST, () =>
  console.log(`${CHAT_NAME} has pid ${process.pid} and serves http://${HOST}:${PORT}`),
);
