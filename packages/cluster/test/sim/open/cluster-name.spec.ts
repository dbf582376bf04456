/** A process that names a cluster uses no other. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { NodeService } from '../../../src/open/node/node-service.js';
import { smallLayOut as tuning } from '../short-log.js';
import { Directory, key, peers, Processes } from './processes.js';

const refusal = { code: 'precondition_failed', message: expect.stringMatching(/cluster production.*names staging/) };

/** Starts a cluster of one node for each name. */
async function clusters(...names) {
  const world = new Processes(1, 0);
  const nodes = names.map((cluster, at) => {
    const options = { peers: peers[at], expect: 1, key, cluster, partitions: 1 };
    return world.add({ directory: new Directory(`n${at}`), tuning, options });
  });
  await world.ready();
  for (const [at, { cluster }] of nodes.entries()) await world.settle(cluster.store().set('name', names[at]));
  async function client(cluster, listed = peers[0], role = {}) {
    const process = world.add({ ...role, options: { peers: listed, key, cluster, partitions: 1 } });
    await world.run(400);
    return process.cluster;
  }
  const nameAt = (cluster) => world.settle(cluster.store().get('name'));
  return { world, nodes, client, nameAt };
}

test('each call of a client that names another cluster is refused, and other clients are served', async () => {
  const { world, client, nameAt } = await clusters('production');
  const staging = await client('staging');
  for (const call of [
    () => staging.store().set('name', 'staging'),
    () => staging.store().get('name'),
    () => staging.lock('till', () => expect.fail()),
    () => staging.publish('news', 'text'),
    () => staging.subscribe('news', () => {}),
    () => staging.ready(),
  ])
    await expect(world.settle(call(), 5_000)).rejects.toMatchObject(refusal);
  expect(await world.settle(staging.health())).toMatchObject({ isReachable: false, problem: refusal.message });
  for (const name of ['production', undefined, '']) expect(await nameAt(await client(name))).toBe('production');
});

test('a client is refused once its address leads to another cluster, and served again when its own is back', async () => {
  const { world, nodes, client, nameAt } = await clusters('staging', 'production');
  let behind = peers[0];
  const staging = await client('staging', peers[0], { dial: (_, connect) => connect(behind) });
  expect(await nameAt(staging)).toBe('staging');
  behind = peers[1];
  nodes[0].restart();
  await world.run(1_000);
  await expect(nameAt(staging)).rejects.toMatchObject(refusal);
  behind = peers[0];
  await world.settle(nodes[0].cluster.ready());
  await expect.poll(() => world.run(1_000).then(() => nameAt(staging)), { timeout: 20_000 }).toBe('staging');
});

test('among the nodes of two clusters, the name decides', async () => {
  const { client, nameAt } = await clusters('staging', 'production');
  for (const name of ['staging', 'production']) expect(await nameAt(await client(name, peers.slice(0, 2)))).toBe(name);
});

test('a client refuses a node before 0.9.0, which tells no name, until it is upgraded', async () => {
  const { world, client, nameAt } = await clusters('production');
  const { view } = NodeService.prototype;
  const older = vi.spyOn(NodeService.prototype, 'view').mockImplementation(function () {
    return Buffer.from(JSON.stringify({ ...JSON.parse(view.call(this)), cluster: undefined }));
  });
  onTestFinished(() => older.mockRestore());
  const clients = [await client('production'), await client(undefined)];
  for (const each of clients)
    await expect(world.settle(each.store().get('name'), 5_000)).rejects.toMatchObject({
      code: 'precondition_failed',
      hint: expect.stringContaining('upgrade to 0.9.0 first'),
    });
  older.mockRestore();
  await world.run(10_000);
  for (const each of clients) expect(await nameAt(each)).toBe('production');
});
