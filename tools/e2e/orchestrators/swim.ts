/** The Kubernetes recipe of packages/swim/DEPLOY.md: three gateways and three workers that share one seed name. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { build } from 'esbuild';
import { startControlPlane } from './control-plane.js';
import { Kubelet, type RunningPod } from './kubelet.js';
import { root, until, type Programs } from './programs.js';

const replicas = 3;
const dnsCacheSeconds = 30;
/** What the manual promises once DNS is right. */
const mergeSeconds = 30;
const outageMs = 45_000;
const deployments = 'deployment/gateway deployment/worker';

const nameOf = ({ pod }: RunningPod): string => pod.metadata.name;

export async function checkSwim(programs: Programs): Promise<void> {
  await build({
    entryPoints: [join(root, 'apps/examples/src/pages.ts')],
    outfile: join(programs.home, 'pages.mjs'),
    bundle: true,
    format: 'esm',
    platform: 'node',
    conditions: ['@engram/source'],
  });
  const kubectl = (line: string): Promise<string> => programs.run('kubectl', ...line.split(' '));
  const kubelet = new Kubelet(programs, () => ['node', 'pages.mjs']);
  const { coreDns } = await startControlPlane(programs, kubelet.address, { dnsCacheSeconds });
  await kubelet.start();

  const step = async (title: string, change: () => Promise<unknown>): Promise<void> => {
    programs.note(`step: ${title}`);
    await change();
    const fromMs = performance.now();
    await until(`one cluster after the ${title}`, () => isOneCluster(kubelet.pods), dnsCacheSeconds + mergeSeconds);
    const seconds = ((performance.now() - fromMs) / 1_000).toFixed(1);
    await kubelet.settled(kubelet.pods.length);
    await checkPages(kubelet.pods);
    console.log(`  ${title.padEnd(24)}one cluster of ${kubelet.pods.length} after ${seconds} s`);
  };
  // A gateway is ready only once it has found a worker, which is part of what a step measures.
  const started = (count: number): Promise<void> =>
    until(
      `${count} pods, with ready workers`,
      () => kubelet.pods.filter((pod) => pod.isReady || pod.env?.['ROLE'] === 'gateway').length === count,
    );

  await step('parallel start', async () => {
    await kubectl(`create secret generic pages --from-literal=key=${randomBytes(32).toString('base64')}`);
    await programs.run('kubectl', 'apply', '-f', join(root, 'apps/examples/deploy/pages/kubernetes.yaml'));
    await started(2 * replicas);
  });
  await step('rollout', async () => {
    await kubectl(`set image ${deployments} pages=localhost/pages:2`);
    await kubelet.settled(2 * replicas, ({ pod }) => pod.spec.containers[0].image.endsWith(':2'));
  });
  await step('scale to zero and back', async () => {
    await kubectl(`scale ${deployments} --replicas=0`);
    await kubelet.settled(0);
    await kubectl(`scale ${deployments} --replicas=${replicas}`);
    await started(2 * replicas);
  });
  await step('DNS outage', async () => {
    const before = kubelet.pods;
    coreDns.kill('SIGSTOP');
    await kubectl(`scale ${deployments} --replicas=${replicas + 1}`);
    for (const endMs = performance.now() + outageMs; performance.now() < endMs; await sleep(1_000)) {
      assert.ok(await isOneCluster(before), 'the members have changed during the outage');
      await checkPages(before);
    }
    await started(2 * (replicas + 1));
    coreDns.kill('SIGCONT');
  });
}

async function isOneCluster(pods: readonly RunningPod[]): Promise<boolean> {
  const views = await Promise.all(pods.map((pod) => ask(pod, '/ready').catch(() => '')));
  return views.every((view) => view === `${pods.map(nameOf).sort()}\n`);
}

/** Each gateway gets a page from a worker, and keeps it until any gateway invalidates it. */
async function checkPages(pods: readonly RunningPod[]): Promise<void> {
  const gateways = pods.filter((pod) => nameOf(pod).startsWith('gateway-'));
  for (const invalidating of gateways) {
    const path = `/${randomUUID()}`;
    const read = (): Promise<string[]> => Promise.all(gateways.map((gateway) => ask(gateway, path)));
    const pages = await read();
    for (const page of pages) assert.match(page, / rendered by worker-/);
    assert.deepEqual(await read(), pages);
    await ask(invalidating, path, 'DELETE');
    await until('the invalidation', async () => (await read()).every((page, at) => page !== pages[at]), 5);
  }
}

async function ask(pod: RunningPod, path: string, method = 'GET'): Promise<string> {
  const response = await fetch(`http://${pod.ip}:8300${path}`, { method, signal: AbortSignal.timeout(10_000) });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path} at ${nameOf(pod)}: ${text}`);
  return text;
}
