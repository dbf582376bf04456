/** What a handle of `openCluster` must pass on to `publish` and `subscribe`. */
import { expect, test } from 'vitest';
import { openCluster } from '../../../src/index.js';
import { smallLayOut as tuning } from '../short-log.js';
import { Directory, Processes } from './processes.js';

async function oneMachine() {
  const world = new Processes(1, 0);
  const process = world.add({ directory: new Directory('a'), tuning, options: { partitions: 1 } });
  await world.ready();
  const open = (prefix) => openCluster({ directory: 'a', partitions: 1, host: process.cluster.host, prefix });
  return { world, open };
}

test('a message reaches only the subscribers with the prefix of its publisher', async () => {
  const { world, open } = await oneMachine();
  const heard = [];
  for (const prefix of ['staging', 'production', '']) {
    await world.settle(open(prefix).subscribe('orders', () => heard.push(prefix)));
  }
  await world.settle(open('staging').publish('orders', 'new'));
  await world.run(100);
  expect(heard).toEqual(['staging']);
});

test.each([
  ['publish', 'new'],
  ['subscribe', () => {}],
])('%s refuses a timeout that is no duration', async (method, argument) => {
  const { world, open } = await oneMachine();
  await expect(world.settle(open('')[method]('orders', argument, { timeoutMs: -1 }))).rejects.toThrow('timeoutMs');
});
