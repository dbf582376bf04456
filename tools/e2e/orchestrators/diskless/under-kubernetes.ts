/** Installs `blob-store.ts` as a Deployment. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Orchestrator } from './blob-service.js';
import { endpointsOf, startControlPlane } from '../control-plane.js';
import { Kubelet } from '../kubelet.js';
import { until, type Programs } from '../programs.js';

/** All that the manifest sets differently from Kubernetes' defaults for a rollout. */
const tuning = [
  '/spec/strategy',
  '/spec/template/spec/terminationGracePeriodSeconds',
  '/spec/template/spec/containers/0/readinessProbe/periodSeconds',
  '/spec/template/spec/containers/0/readinessProbe/timeoutSeconds',
];

export async function underKubernetes(programs: Programs, { hasDefaults = false } = {}): Promise<Orchestrator> {
  const kubectl = (...args: string[]): Promise<string> => programs.run('kubectl', ...args);
  const kubelet = new Kubelet(programs, () => [process.execPath, 'blob-store.mjs']);
  await startControlPlane(programs, kubelet.address);
  await kubelet.start();
  const hosts = endpointsOf('blobs');

  let manifest = join(import.meta.dirname, 'deployment.yaml');
  if (hasDefaults) {
    const patch = JSON.stringify(tuning.map((path) => ({ op: 'remove', path })));
    const patched = await kubectl('patch', '--local', '-f', manifest, '--type=json', '-p', patch, '--output=yaml');
    writeFileSync((manifest = join(programs.home, 'defaults.yaml')), patched);
  }
  await kubectl(
    'create',
    'secret',
    'generic',
    'blobs',
    `--from-literal=cluster-key=${randomBytes(32).toString('base64')}`,
  );
  await kubectl('create', 'configmap', 'blobs-founding', '--from-literal=nodes=3');
  await kubectl('apply', '-f', join(import.meta.dirname, 'services.yaml'), '-f', manifest);
  await take('3');
  // With the defaults, every later pod has `expect` too, and must not form a second cluster.
  if (!hasDefaults) await kubectl('delete', 'configmap', 'blobs-founding');
  return { hosts, take };

  async function take(step: string): Promise<void> {
    const before = kubelet.pods;
    if (step === 'rollout') {
      await kubectl('rollout', 'restart', 'deployment/blobs');
      await kubelet.settled(before.length, (pod) => !before.includes(pod));
    } else if (step === 'drain') {
      const podsOn = (name: string): number => before.filter((pod) => pod.machine === name).length;
      const { machine } = before.toSorted((a, b) => podsOn(b.machine) - podsOn(a.machine))[0]!;
      kubelet.cordoned.add(machine);
      await Promise.all([
        kubectl('drain', machine, '--delete-emptydir-data'),
        kubelet.settled(before.length, (pod) => pod.machine !== machine),
      ]);
      kubelet.cordoned.delete(machine);
    } else {
      await kubectl('scale', 'deployment/blobs', `--replicas=${step}`);
      await kubelet.settled(Number(step));
    }
    await until('the endpoints of the Service', () => hosts().length === kubelet.pods.length);
  }
}
