import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { simulatedNodes } from '../../test/adapters/simulated-nodes.js';
import { hostOn, SteppedClock } from '../../test/stand-ins.js';
import { startClusterNode } from './start-cluster-node.js';

test('a node alone takes a lock, says what a refused call needs, and refuses all after its close', async () => {
  const cluster = await simulatedNodes(1);
  const [machine] = cluster.nodes;
  const on = (work) => cluster.settle(machine.within(work));
  expect([machine.node.address, machine.node.driver.defaultLevel]).toEqual([machine.swimAddress, 'quorum']);
  expect(machine.node.driver.hasKnownDisk).toBe(true);
  expect(await on((node) => node.tryLock('job', () => 1))).toEqual({ acquired: true, result: 1 });
  await expect(on((node) => node.append('k', Buffer.of(1), { ack: 'quorum', timeoutMs: 20 }))).rejects.toMatchObject({
    message: 'ack=quorum needs 2 copies, and this partition has 1 so far.',
    hint: expect.stringContaining('each needs a node of its own'),
  });
  await expect(on((node) => node.removeNode(node.id))).rejects.toMatchObject({ hint: 'Add a node, and try again.' });
  await expect(on((node) => node.removeNode('x'))).rejects.toMatchObject({ hint: 'members() lists those it has.' });
  await on((node) => node.close());
  await expect(on((node) => node.removeNode('x'))).rejects.toMatchObject({ code: 'shutting_down' });
});

test('a node that finds no cluster leads nothing, takes no command, and warns of what it waits for', async () => {
  const [cluster, warnings] = [await simulatedNodes(1), []];
  cluster.nodes[0].kill();
  const added = cluster.addNode();
  added.onWarning = (line) => warnings.push(line);
  expect(
    await cluster.run(60_000, () => warnings.join().includes('is not ready yet; it waits for: a cluster to join')),
  ).toBe(true);
  const { driver } = added.node;
  expect(driver.hasKnownDisk).toBe(false);
  expect([driver.leads(0), driver.defaultLevel, driver.stalledTargets(), driver.comparisons()]).toEqual([
    false,
    'quorum',
    new Map(),
    undefined,
  ]);
  await expect(cluster.settle(added.within((node) => node.finalizeUpgrade()))).rejects.toMatchObject({
    code: 'not_ready',
  });
  const waiting = added.within((node) => Promise.all([node.ready(), node.close()]));
  await expect(cluster.settle(waiting)).rejects.toMatchObject({ code: 'shutting_down' });
});

function scratchOptions() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-start-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return { name: 'a', directory, policies: { partitions: 1 } };
}

test('a signal ends the wait for a directory that another node holds @slow', async () => {
  const options = scratchOptions();
  await using _holder = await startClusterNode(options);
  const starting = startClusterNode({ ...options, waitForDirectoryMs: 600_000, signal: AbortSignal.timeout(10) });
  await expect(starting).rejects.toMatchObject({ name: 'TimeoutError' });
});

test('a start that is aborted frees its directory @slow', async () => {
  const options = scratchOptions();
  const controller = new AbortController();
  const starting = startClusterNode({ ...options, signal: controller.signal });
  controller.abort(new Error('no longer needed'));
  await expect(starting).rejects.toThrow('no longer needed');
  await using node = await startClusterNode(options);
  expect(node.id).toBe('a');
});

test('a simulated host takes no certificates', async () => {
  const host = hostOn(new SteppedClock(), { files: {}, swim: {} });
  await expect(startClusterNode({ host, tls: {} })).rejects.toThrow('must be left out on a simulated host');
});
