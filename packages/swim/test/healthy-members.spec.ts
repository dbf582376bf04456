import { expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import type { SwimEvents } from '../src/index.js';
import { BroadcastWorld, type WorldOptions } from './broadcast-world.js';

test.each([1_000, ...someOf([50, 5])])(
  'large metadata that changes every %i ms never vanishes, and keeps up',
  async (everyMs) => {
    const sim = await BroadcastWorld.start(3);
    const [gateway, worker] = [sim.node('n0'), sim.node('n1')];
    const card = (): Uint8Array => new TextEncoder().encode(String(sim.world.nowMs).padEnd(200));
    await worker.setMetadata(card());
    await sim.run(1_000);
    const agesMs: number[] = [];
    const look = (): number =>
      agesMs.push(sim.world.nowMs - Number.parseFloat(new TextDecoder().decode(gateway.members.get('n1')!.metadata)));
    gateway.on('updated', look);
    for (let ms = 0; ms < 5_000; ms += everyMs)
      sim.world.at(sim.world.nowMs + ms, () => void worker.setMetadata(card()));

    await sim.run(6_000);

    expect(agesMs.length).toBeGreaterThan(4);
    expect(agesMs.filter((ms) => !(ms < 2_000))).toEqual([]);
    expect(gateway.members.get('n1')).toMatchObject({ metadata: worker.self.metadata, metadataState: 'known' });
  },
);

async function refutationsAfter(fault: (sim: BroadcastWorld) => unknown, options: WorldOptions = {}) {
  const sim = await BroadcastWorld.start(5, options);
  const refutations: SwimEvents['refuted'][] = [];
  sim.node('n4').on('refuted', (event) => refutations.push(event));
  await fault(sim);
  await sim.run(20_000);
  return { refutations, deaths: sim.life('n0').deathsSeen };
}

test('a node that was suspected during its stall says how long it was, and names a setting that prevents the death @slow', async () => {
  const stall = (sim: BroadcastWorld): void => sim.world.node('n4').pause(10_000);
  const { refutations, deaths } = await refutationsAfter(stall);
  const { ms, message } = refutations[0]!.stall!;
  expect(deaths).toBe(1);
  expect(ms).toBeGreaterThanOrEqual(9_000);
  expect(ms).toBeLessThanOrEqual(10_000);
  expect(message).toContain(`event loop was blocked for at least ${ms} ms`);

  const suspicionMult = Number(/protocol\.suspicionMult to (\d+)/.exec(message)![1]);
  expect(await refutationsAfter(stall, { protocol: { suspicionMult } })).toMatchObject({ deaths: 0 });
});

test('a node that was cut off does not blame an earlier stall', async () => {
  const { refutations } = await refutationsAfter(async (sim) => {
    sim.world.node('n4').pause(3_000);
    await sim.run(10_000);
    sim.cutOff('n4');
    await sim.run(4_000);
    sim.world.network.heal();
  });
  expect(refutations[0]).toHaveProperty('stall');
  expect(refutations.at(-1)).not.toHaveProperty('stall');
});
