/** Feeds the seeds of `@engram/swim` from discovery. */
import { createDiscovery, staticSource } from '@engram/discovery';
import { createSwim } from '@engram/swim';

const discovery = createDiscovery({ sources: [staticSource({ seeds: ['127.0.0.1:17946', '127.0.0.1:17947'] })] });
const node = await createSwim({ cluster: 'orders', name: 'api-1', bind: '127.0.0.1:17946', seeds: discovery.seeds() });
discovery.start();
await discovery.register({ cluster: 'orders', nodeId: 'api-1', swim: node.address }); // where a source can be told
console.log(await node.join());

await node.close();
await discovery.stop();
