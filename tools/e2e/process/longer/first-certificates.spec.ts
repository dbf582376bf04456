/** A cluster that was formed without TLS. It takes two restarts of every node. */
import { test } from 'vitest';
import { ClusterCertificates } from '../../harness/cluster-certificates.js';
import { ReplicatedSpace } from '../../harness/replicated-space.js';

test('a running cluster gets its certificates node by node, and takes every write meanwhile', async () => {
  const certificates = new ClusterCertificates();
  let tls = (_name: string): Record<string, string> => ({});
  const changed = await ReplicatedSpace.start('changed', { environmentOf: (name) => tls(name) });
  try {
    await changed.settle();
    await changed.store(changed.nodes, 'without certificates');
    for (const optional of ['true', 'false']) {
      tls = (name) => ({ ...certificates.environmentOf(name), ENGRAM_CLUSTER_TLS_OPTIONAL: optional });
      for (const node of changed.nodes) {
        await node.process.kill('SIGTERM');
        await changed.store(changed.others(node), `while ${node.name} restarts, optional=${optional}`);
        await changed.start(node);
        await changed.settle();
        await changed.store([node], `through ${node.name}, optional=${optional}`);
      }
    }
    await changed.waitForReplicas(changed.nodes);
  } finally {
    await changed.close();
    certificates.remove();
  }
});
