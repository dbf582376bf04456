/** A certificate that is revoked while its node runs. It takes as long as nodes need to read their files again. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ClusterCertificates } from '../../harness/cluster-certificates.js';
import { ReplicatedSpace } from '../../harness/replicated-space.js';

let certificates: ClusterCertificates;
let copies: ReplicatedSpace;
beforeAll(async () => {
  certificates = new ClusterCertificates();
  copies = await ReplicatedSpace.start('revoked', { environmentOf: certificates.environmentOf });
  await copies.settle();
});
afterAll(async () => {
  await copies?.close();
  certificates?.remove();
});

test('a revoked node is cut off while the others take every write, and returns with a new certificate', async () => {
  const revoked = copies.nodes[2]!;
  const others = copies.others(revoked);
  certificates.revoke(revoked.name);

  for (const node of others)
    await vi.waitFor(
      async () => {
        const { reasons } = await copies.get<{ reasons: string[] }>(node, '/api/v1/system/status');
        expect(reasons.join()).toMatch(/engram-3 runs, but this node cannot talk to it: .* is revoked/);
      },
      { timeout: 60_000, interval: 200 },
    );
  await copies.store(others, 'while a node is revoked');
  certificates.renew(revoked.name);

  await copies.waitForReplicas(copies.nodes);
});
