/** One node of the measured cluster. It prints when it is ready, and each turn that it begins. */
import { once } from 'node:events';
import { startClusterNode } from '@engram/cluster';

const nothing = { apply() {}, snapshot: () => [], merge() {} };
const log = { info() {}, warn() {}, error: console.error };
const node = await startClusterNode({ ...JSON.parse(process.argv[2]), log }, nothing);
await node.ready();
console.log('ready');
await node.lead('jobs', ({ signal, token }) => {
  console.log(`leads ${token}`);
  return once(signal, 'abort');
});
