/** Static seeds. */
import { createDiscovery, staticSource } from '@engram/discovery';

const discovery = createDiscovery({ sources: [staticSource({ peers: ['localhost:7946', '10.0.0.6'] })] });
console.log((await discovery.discover()).endpoints);
await discovery.close();
