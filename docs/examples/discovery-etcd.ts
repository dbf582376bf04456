/** Keys under a prefix in etcd. */
import { createDiscovery, etcdSource } from '@engram/discovery';

const discovery = createDiscovery({
  sources: [etcdSource({ endpoints: ['127.0.0.1:2379'], prefix: '/engram/nodes/' })],
});
console.log(await discovery.discover());
await discovery.close();
