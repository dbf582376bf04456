// Serves the cart of `cart.ts` over HTTP.
//
//   npx tsx shared-cart.ts NAME HTTP_PORT OWN_PORT OTHER_PORTS...
import { createServer } from 'node:http';
import { systemHost } from '@engram/kernel/node';
import { startCart } from './cart.js';

const [name = 'ann', httpPort = '8201', ...ports] = process.argv.slice(2);
const [own = '7201'] = ports;

const peers = ports.map((port) => `127.0.0.1:${port}`);
const cart = await startCart({ host: systemHost, name, address: `127.0.0.1:${own}`, peers });

// POST /tea adds one, DELETE /tea removes all, and every request returns the view.
const server = createServer(({ method, url }, response) => {
  const item = url!.slice(1);
  if (method === 'POST' || method === 'DELETE') {
    if (!/^[\w-]{1,40}$/.test(item)) return void response.writeHead(400).end('Name an item, such as /tea.\n');
    cart.change({ action: method === 'POST' ? 'add' : 'remove', item });
  }
  response.writeHead(200, { 'content-type': 'application/json' }).end(`${JSON.stringify(cart.view())}\n`);
});
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`${name} serves http://127.0.0.1:${httpPort}`));

process.once('SIGINT', async () => {
  server.close();
  await cart.close();
});
