/** The Kubernetes recipe of docs/deploy.md: eight pods of the chat beside three plain nodes. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { ChatUsers } from './chat-users.js';
import { endpointsOf, startControlPlane } from './control-plane.js';
import { Kubelet, type RunningPod } from './kubelet.js';
import { root, until, type Programs } from './programs.js';

const command = 'node_modules/.bin/engram-cluster';
const [clients, nodes] = [8, 3];

/** It uses the store, never passes its probe, and crashes with a lock. */
const brokenRelease = `import { openCluster } from '@engram/cluster';
  const cluster = openCluster({ peers: process.env.PEERS, key: process.env.CLUSTER_KEY });
  await cluster.store().increment('broken');
  setTimeout(() => { throw new Error('the database does not respond'); }, 30_000);
  await cluster.lock('migration', () => new Promise(() => {}));`;

const imageOf = ({ pod }: RunningPod): string => pod.spec.containers[0].image;
const isNode = ({ pod }: RunningPod): boolean => pod.metadata.name.startsWith('store-');

export async function checkClients(programs: Programs): Promise<void> {
  await buildImage(programs);
  const kubectl = (line: string): Promise<string> => programs.run('kubectl', ...line.split(' '));
  const kubelet = new Kubelet(programs, (image) => ['node', image.endsWith(':broken') ? 'broken.mjs' : 'chat.mjs']);
  await startControlPlane(programs, kubelet.address);
  await kubelet.start();
  const hosts = endpointsOf('chat');
  const settled = async (isWanted?: (pod: RunningPod) => boolean): Promise<void> => {
    await kubelet.settled(clients + nodes, isWanted);
    await until('the endpoints of the Service', () => hosts().length === clients);
  };
  await kubectl(`create secret generic store --from-literal=key=${randomBytes(32).toString('base64')}`);
  await programs.run('kubectl', 'apply', '-f', join(root, 'apps/examples/deploy'));
  await settled();

  const users = new ChatUsers(hosts, (host) => kubelet.pods.some(({ ip, killAtMs }) => ip === host && !killAtMs));
  for (let count = 0; count < 100; count++) await users.logIn();
  const step = async (title: string, change: () => Promise<unknown>): Promise<void> => {
    programs.note(`step: ${title}`);
    console.log(`  ${title.padEnd(18)}${await users.during(change)}`);
  };
  const hasSecondRelease = (pod: RunningPod): boolean => isNode(pod) || imageOf(pod).endsWith(':2');

  await step('rollout', async () => {
    await kubectl('set image deployment/chat chat=localhost/chat:2');
    await settled(hasSecondRelease);
  });
  await step('broken release', async () => {
    kubelet.crashingImages.add('localhost/chat:broken');
    await kubectl('set image deployment/chat chat=localhost/chat:broken');
    // The default strategy starts four new pods.
    await until('four restarted pods', () => kubelet.pods.filter(({ hasRestarted }) => hasRestarted).length === 4);
    assert.ok(Number(await kubelet.exec('store-0', command, 'get', 'broken')) >= 4);
  });
  await step('rollback', async () => {
    await kubectl('rollout undo deployment/chat');
    await settled(hasSecondRelease);
  });
  await step('to zero and back', async () => {
    await kubectl('scale deployment/chat --replicas=0');
    await kubelet.settled(nodes);
    await kubectl(`scale deployment/chat --replicas=${clients}`);
    await settled();
  });
  await step('upgrade of nodes', async () => {
    await kubectl('set image statefulset/store store=localhost/chat:2');
    await settled((pod) => imageOf(pod).endsWith(':2'));
    for (const name of ['finalize', 'status']) await kubelet.exec('store-0', command, name);
  });
  assert.deepEqual(users.failures.slice(0, 10), []);
}

/** All images have the built package, and differ only in their program. */
async function buildImage({ home }: Programs): Promise<void> {
  for (const folder of ['.bin', '@engram']) mkdirSync(join(home, 'node_modules', folder), { recursive: true });
  symlinkSync(join(root, 'packages/cluster'), join(home, 'node_modules/@engram/cluster'));
  symlinkSync('../@engram/cluster/dist/open/command/main.js', join(home, command));
  writeFileSync(join(home, 'broken.mjs'), brokenRelease);
  await build({
    entryPoints: [join(root, 'apps/examples/src/serve-chat.ts')],
    outfile: join(home, 'chat.mjs'),
    bundle: true,
    format: 'esm',
    platform: 'node',
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
  });
}
