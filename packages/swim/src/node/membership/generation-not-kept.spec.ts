import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { simulatedMachine } from '../../testing/index.js';
import { createSwim } from '../create-swim.js';

test('a raised generation that cannot be stored is reported, and the node goes on with it', async () => {
  const world = new SimWorld({ seed: 1 });
  const error = new Error('the disk is full');
  const seen = [];
  async function boot(env) {
    const generationFile = { next: async () => 5, raise: () => Promise.reject(error) };
    const machine = { ...simulatedMachine(env), generationFile };
    const node = await createSwim({ cluster: 'test', name: 'a', listen: env.address, clock: env.clock, machine });
    node.on('generation-not-kept', (event) => seen.push(event, node.self.generation));
    await node.supersede({ generation: 9 });
  }
  world.addNode('a', (env) => ({ booted: boot(env) }), { address: '10.0.0.1:7946' });
  await runAsync(world, { untilMs: 100 });
  expect(seen).toEqual([{ generation: 10, error }, 10]);
});
