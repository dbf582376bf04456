import { AsyncLocalStorage } from 'node:async_hooks';
import { tracingChannel } from 'node:diagnostics_channel';
import { rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { expect, onTestFinished, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';
import { smallLayOut } from './short-log.js';

const payload = Uint8Array.of(1);
const back = 'the voters and all partitions have a majority again';

async function formed(nodes: number, replicas = 3, partitions = 6) {
  const stateMachine = () => ({ apply() {}, snapshot: () => [], merge() {} });
  const cluster = new Cluster(
    {
      seed: seeds(1)[0]!,
      nodes,
      stateMachine,
      node: { policies: { partitions, replicas } },
      transcriptLines: 0,
    },
    smallLayOut,
  );
  const warnings = cluster.nodes.map((machine) => {
    const lines: string[] = [];
    machine.onWarning = (line) => void (/gone for good|majority again/.test(line) && lines.push(line));
    return lines;
  });
  expect(await cluster.run(60_000, () => cluster.nodes.every(({ isReady }) => isReady))).toBe(true);
  return { cluster, warnings, machines: cluster.nodes, node: cluster.nodes[0]!.node! };
}

test('a failover, a long pause, a leave and a slow start of all nodes cause no warning of a lost majority @slow', async () => {
  const { cluster, warnings, machines, node } = await formed(3);
  machines[0].pause(15_000);
  await cluster.run(25_000);
  machines[1].kill();
  await cluster.run(20_000);
  expect(node.metrics().partitions).toMatchObject({ underReplicated: 6, withoutMajority: 0 });
  for (const machine of [machines[0], machines[2]]) machine.kill();
  for (const machine of machines) {
    machine.restart();
    await cluster.run(15_000);
  }
  machines[2].stop();
  await cluster.run(20_000);
  expect(warnings.flat()).toEqual([]);
});

test.each([
  [1_000, []],
  [5_000, ['no seed responded; retrying until one does']],
])('a new node whose seeds are out of reach for %i ms warns %j @slow', async (cutMs, expected) => {
  const { cluster, machines } = await formed(1);
  machines[0].kill();
  const [added, lines] = [cluster.addNode(), [] as string[]];
  added.onWarning = (line) => void (line.includes('seed') && lines.push(line));
  await cluster.run(cutMs);
  machines[0].restart();
  expect(await cluster.run(60_000, () => added.isReady)).toBe(true);
  await cluster.run(5_000);
  expect(lines).toEqual(expected);
});

test('a node reports lost voters once, is not ready meanwhile, and says when recover() has ended it @slow', async () => {
  const { cluster, warnings, machines, node } = await formed(3);
  machines[1].kill();
  machines[2].kill();
  await cluster.run(40_000);
  expect(node.lostMajority).toEqual({
    voters: true,
    partitions: [0, 1, 2, 3, 4, 5],
    absent: [machines[1].id, machines[2].id],
  });
  expect(node.metrics()).toMatchObject({ isReady: false, hasQuorum: false, hasFailed: false });
  await cluster.settle(machines[0].within((own) => own.recover()));
  await cluster.run(3_000);
  expect([node.lostMajority, node.metrics().isReady]).toEqual([undefined, true]);
  expect(warnings[0]).toEqual([expect.stringMatching(/no majority of the voters.*call recover\(\)/), back]);
});

test('the other nodes stay ready through a failover, and a leaving node does not @slow', async () => {
  const { cluster, machines, node } = await formed(3);
  machines[1].kill('power');
  const isOneUnready = () => [machines[0], machines[2]].some((each) => !each.node.metrics().isReady);
  expect(await cluster.run(15_000, isOneUnready, 200)).toBe(false);
  machines[0].stop();
  await cluster.run(200);
  expect([machines[0].isAlive, node.metrics().isReady]).toEqual([true, false]);
});

test('a restarted node is ready although the membership port of a primary takes no connections @slow', async () => {
  const { cluster, machines } = await formed(3);
  setFirewall(cluster.world, rulesOf({ kind: 'refuses', node: 'n1', port: 7946 }));
  machines[1].restart();
  await cluster.run(10_000);
  expect(machines[0].node.metrics().partitions.primary).toBeGreaterThan(0);
  expect(machines[1].node.metrics().isReady).toBe(true);
});

test('two of three nodes that return with empty disks are a lost majority @slow', async () => {
  const { cluster, machines, node } = await formed(3, 3, 1);
  machines[1].restart('empty');
  machines[2].restart('empty');
  await cluster.run(25_000, () => node.lostMajority?.voters === true, 500);
  expect(node.lostMajority).toMatchObject({ voters: true, absent: [machines[1].id, machines[2].id] });
});

test('partitions without a majority are reported while the voters have one, until their node is back @slow', async () => {
  const { cluster, warnings, machines, node } = await formed(3, 1, 3);
  const { primary } = machines[2].node!.metrics().partitions;
  machines[2].kill();
  await cluster.run(35_000, () => node.lostMajority !== undefined, 500);
  expect(node.lostMajority).toMatchObject({ voters: false, absent: [machines[2].id] });
  expect(node.metrics()).toMatchObject({
    isReady: false,
    hasQuorum: true,
    partitions: { total: 3, withoutMajority: primary },
  });
  machines[2].restart();
  await cluster.run(8_000, () => node.lostMajority === undefined, 500);
  await cluster.run(2_000);
  expect(warnings[0]).toEqual([expect.stringContaining('no majority of replicas'), back]);
});

test.each(['state machine', 'disk'])('a node whose %s fails emits failed once', async (part) => {
  const {
    cluster,
    machines: [machine],
    node,
  } = await formed(1, 3, 1);
  const events: unknown[] = [];
  node.on('failed', (event) => events.push(event));
  if (part === 'disk') machine.diskFails = true;
  else machine.state.apply = () => JSON.parse('{');
  await expect(cluster.settle(machine.append('key', payload))).rejects.toThrow();
  await cluster.run(3_000);
  expect(events).toEqual([{ reason: part === 'disk' ? expect.stringMatching(/the disk.*EIO/) : node.failure }]);
  expect(node.metrics()).toMatchObject({ hasFailed: true, isReady: false });
});

test('calls are counted and traced, and the function of a lock runs in the store of its call', async () => {
  const {
    cluster,
    machines: [machine],
    node,
  } = await formed(1, 3, 1);
  const [channel, store, ended] = [tracingChannel('engram.cluster.call'), new AsyncLocalStorage(), []];
  const subscribers = { asyncEnd: (call) => ended.push(call) };
  channel.subscribe(subscribers);
  channel.start.bindStore(store, ({ method }) => method);
  onTestFinished(() => {
    channel.unsubscribe(subscribers);
    channel.start.unbindStore(store);
    store.disable();
  });
  await cluster.settle(machine.append('key', payload));
  await expect(cluster.settle(machine.read('key'))).rejects.toThrow('readKey');
  await cluster.settle(
    machine.within((own) => own.lock('job', () => [store.getStore(), own.metrics().calls.lock.open])),
  );
  expect(ended).toMatchObject([
    { node: node.id, method: 'append', key: 'key', result: { copies: 1 } },
    { method: 'read', error: { code: 'precondition_failed' } },
    { method: 'lock', key: 'job', result: ['lock', 1] },
  ]);
  const { calls } = node.metrics();
  expect(calls).toMatchObject({ append: { open: 0, resolved: 1, rejected: 0 }, read: { rejected: 1 } });
  expect(calls.append.seconds).toBeGreaterThan(0);
});

test('the traces of a store have none of its keys, also those of a scan', async () => {
  const { cluster, machines } = await formed(1);
  const [channel, ended, found] = [tracingChannel('engram.cluster.call'), [], []];
  const subscribers = { asyncEnd: (call) => ended.push(call) };
  channel.subscribe(subscribers);
  onTestFinished(() => channel.unsubscribe(subscribers));
  await cluster.settle(
    machines[0].within(async (node) => {
      await node.store('sessions').set('secret', 1);
      for await (const row of node.store('sessions').scan()) found.push(row);
    }),
  );
  expect(found).toEqual([['secret', 1]]);
  expect(ended.at(-1)).toMatchObject({ method: 'store.scan', key: 'sessions' });
  expect(JSON.stringify(ended)).not.toContain('secret');
});
