/** SRV records from a given DNS server. */
import { createDiscovery, dnsSource } from '@engram/discovery';

const discovery = createDiscovery({ sources: [dnsSource({ name: '_engram._tcp.test', resolver: '127.0.0.1:5300' })] });
console.log(await discovery.discover());
await discovery.close();
