/** EC2 instances by tag. */
import { awsSource, createDiscovery } from '@engram/discovery';

const discovery = createDiscovery({
  sources: [awsSource({ tagKey: 'engram-cluster', tagValue: 'prod', region: 'eu-central-1', timeoutMs: 2_000 })],
});
console.log(await discovery.discover());
await discovery.close();
