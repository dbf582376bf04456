/** Services in Consul. */
import { consulSource, createDiscovery } from '@engram/discovery';

const discovery = createDiscovery({
  sources: [consulSource({ address: '127.0.0.1:8500', service: 'engram', tag: 'prod' })],
});
console.log(await discovery.discover());
await discovery.close();
