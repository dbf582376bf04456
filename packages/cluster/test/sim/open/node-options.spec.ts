import { expect, onTestFinished, test, vi } from 'vitest';
import { ReplicatingNode } from '../../../src/node/replicating-node.js';
import { optionsOf } from '../../../src/open/command/run-command.js';
import { Directory, key, peers, Processes } from './processes.js';

test('the flags of engram-cluster reach its node, as options of openCluster', async () => {
  const open = vi.spyOn(ReplicatingNode, 'open');
  onTestFinished(() => open.mockRestore());
  const texts = { listen: '0.0.0.0:7946', advertise: peers[0].split(':')[0], zone: 'east', cluster: 'shop' };
  const flags = { ...texts, directory: 'a', expect: '2', partitions: '3', 'store-bytes-max': '7000000' };
  const options = optionsOf(flags, { PEERS: peers.join(), CLUSTER_KEY: key });
  const world = new Processes(1, 0);
  world.add({ directory: new Directory('a'), options });
  await world.run(2_000, () => open.mock.calls.length > 0);
  expect(options).toMatchObject(texts);
  expect(open.mock.calls[0][1]).toMatchObject({
    ...texts,
    join: peers,
    keys: [Buffer.from(key, 'base64')],
    expect: 2,
    policies: { partitions: 3 },
    storeBytesMax: 7_000_000,
  });
});

test('a node keeps the name that it is given, and gets its data back under it after the loss of its disk @slow', async () => {
  const world = new Processes(1, 0);
  const names = ['one', 'two', 'three'];
  const nodes = names.map((name, at) =>
    world.add({ directory: new Directory(`disk-${at}`), options: { name, peers, key, partitions: 1 } }),
  );
  await world.ready();
  await world.settle(nodes[0].cluster.store().set('key', 'value'));
  nodes[0].restart('empty');
  await world.ready();
  expect(await world.settle(nodes[0].cluster.ask({ method: 'status' }))).toMatchObject({ node: 'one' });
  nodes[1].kill();
  expect(await world.settle(nodes[0].cluster.store().get('key'))).toBe('value');
});
