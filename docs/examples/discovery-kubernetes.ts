/** Pods by label. */
import { createDiscovery, kubernetesSource } from '@engram/discovery';

const discovery = createDiscovery({
  sources: [
    kubernetesSource({ labelSelector: 'app=engram', namespace: 'default', apiServer: 'https://127.0.0.1:6443' }),
  ],
});
console.log(await discovery.discover());
await discovery.close();
