/** A source of your own: a name, two durations and a function. */
import { createDiscovery } from '@engram/discovery';

const inventory = {
  name: 'inventory',
  refreshMs: 60_000,
  timeoutMs: 1_000,
  lookUp: async () => ({ endpoints: ['10.0.0.8'] }),
};
const discovery = createDiscovery({ sources: [inventory] });
console.log((await discovery.discover()).bySource);
await discovery.close();
