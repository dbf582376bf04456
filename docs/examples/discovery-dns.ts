/** SRV records from a given DNS server. For a headless Service, write `{ name: 'orders.shop.svc.cluster.local', port: 7946 }`. */
import { createDiscovery, dnsSource } from '@engram/discovery';

const discovery = createDiscovery({ sources: [dnsSource({ name: '_engram._tcp.test', resolver: '127.0.0.1:5300' })] });
console.log(await discovery.discover());
await discovery.close();
