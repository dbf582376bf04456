/** Announces this node on the local network. */
import { createDiscovery, multicastSource } from '@engram/discovery';

const discovery = createDiscovery({ sources: [multicastSource({ cluster: 'orders', group: '239.255.42.99:7947' })] });
console.log(await discovery.register({ cluster: 'orders', name: 'api-1', swim: '127.0.0.1:7946' }));
await discovery.close();
