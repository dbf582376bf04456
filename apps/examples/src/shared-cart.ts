// Who is online, and one cart that all of them change, also while they are cut off from each other.
// The cart lasts as long as one of the processes does.
//
//   npx tsx shared-cart.ts NAME HTTP_PORT OWN_PORT OTHER_PORTS...
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { ObservedMap } from '@engram/conflict';
import { openSharedMap } from '@engram/gossip';
import { createSwim } from '@engram/swim';
import { changed } from './cart.js';

const [name = 'ann', httpPort = '8201', ...ports] = process.argv.slice(2);
const [own = '7201'] = ports;
// A restarted process has forgotten its counts, so it must not count on under the same name.
const actor = `${name}-${randomUUID().slice(0, 8)}`;

const node = await createSwim({
  cluster: 'shop',
  name,
  bind: `127.0.0.1:${own}`,
  seeds: ports.map((port) => `127.0.0.1:${port}`),
  preset: 'fast',
});
const carts = await openSharedMap(ObservedMap, { swim: node });

const view = () => ({
  online: node.members.reachable.map((member) => member.name).sort(),
  cart: carts.get('family')?.value ?? {},
});
node.on('change', () => console.log(view()));
carts.on('received', () => console.log(view()));

// POST /tea adds one, DELETE /tea removes all, and every request returns the view.
const server = createServer(({ method, url }, response) => {
  const item = url!.slice(1);
  if (method === 'POST' || method === 'DELETE') {
    if (!/^[\w-]{1,40}$/.test(item)) return void response.writeHead(400).end('Name an item, such as /tea.\n');
    carts.update('family', (cart) => changed(cart, { action: method === 'POST' ? 'add' : 'remove', item }, actor));
  }
  response.writeHead(200, { 'content-type': 'application/json' }).end(`${JSON.stringify(view())}\n`);
});

await node.join();
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`${name} serves http://127.0.0.1:${httpPort}`));

process.once('SIGINT', async () => {
  server.close();
  await carts.close();
  await node.leave();
  await node.close();
});
