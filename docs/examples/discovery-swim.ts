/** Feeds the seeds of `@engram/swim` from discovery. */
import { createDiscovery, staticSource } from '@engram/discovery';
import { createSwim } from '@engram/swim';

const discovery = createDiscovery({ sources: [staticSource({ peers: ['127.0.0.1:17946', '127.0.0.1:17947'] })] });
const node = await createSwim({
  cluster: 'orders',
  name: 'api-1',
  listen: '127.0.0.1:17946',
  peers: discovery.peers(),
});
discovery.start();
await discovery.register({ cluster: 'orders', name: 'api-1', swim: node.address }); // where a source can be told
console.log(await node.join());

await node.close();
await discovery.close();
