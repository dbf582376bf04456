/** Members of the built release 0.9.0 among those of today, on a simulated network with blocked links and ports. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

const { RouteWorld } = await import(new URL('../../../../packages/swim/test/route-world.ts', import.meta.url).href);

async function load(commit: string) {
  const from = (entry: string) => import(pathToFileURL(join(buildRelease(commit), 'packages/swim/dist', entry)).href);
  return { ...(await from('index.js')), ...(await from('testing/index.js')) };
}

describe('beside members of 0.9.0', () => {
  /** n0 and n1 run today's code, and n2 to n5 the release. */
  async function mixed() {
    const release = await load(lastRelease);
    const sim = await RouteWorld.start(2);
    for (let count = 0; count < 4; count++) await sim.add(release);
    await sim.run(3_000);
    const rejected: string[] = [];
    for (const node of sim.nodes.values()) node.on('rejected', ({ reason }) => rejected.push(reason));
    return { sim, rejected };
  }

  test('one of them gets requests and messages through a relay, and nothing is rejected', async () => {
    const { sim, rejected } = await mixed();
    sim.cutLink('n0', 'n2');
    expect(await sim.ask('n0', 'n2')).toBe('n2');
    await sim.outcome(sim.node('n0').send('n2', 'note'));
    await sim.run(60_000);
    expect(sim.received).toEqual(['n0 > n2: hello', 'n0 > n2: note']);
    expect(rejected).toEqual([]);
  });

  test('a slow request to one of them is answered, although its connection is pinged', async () => {
    const { sim, rejected } = await mixed();
    expect(await sim.outcome(sim.node('n0').request('n2', '5000', { topic: 'slow' }))).toBe('n2');
    expect(rejected).toEqual([]);
  });

  test('one of them whose TCP port is closed dials back, and stays reachable', async () => {
    const { sim, rejected } = await mixed();
    sim.world.network.disturb('*', 'n2', { streamRefuse: 1 });
    expect(await sim.ask('n0', 'n2')).toBe('n2');
    await sim.run(15_000);
    expect(sim.reachable('n0')).toEqual(['n0', 'n1', 'n2', 'n3', 'n4', 'n5']);
    expect(rejected).toEqual([]);
  });

  test('they follow a member of today to its new address', async () => {
    const { sim, rejected } = await mixed();
    await sim.add(undefined, { listen: '0.0.0.0:7946' });
    await sim.run(5_000);
    const former = sim.node('n6').address;
    sim.world.addNode('nobody', () => ({}), { startAtMs: 1e12 });
    sim.world.network.move('10.0.0.77:7946', 'n6');
    sim.world.network.move(former, 'nobody');
    await sim.run(10_000);
    expect(sim.node('n2').members.get('n6')).toMatchObject({ state: 'alive', address: '10.0.0.77:7946' });
    expect([await sim.ask('n2', 'n6'), rejected]).toEqual(['n6', []]);
  });

  test('without faults they ask members of today, and no member is left out or warned of', async () => {
    const { sim } = await mixed();
    await sim.run(120_000);
    await sim.ask('n2', 'n0');
    expect(sim.received).toEqual(['n2 > n0: hello']);
    expect(sim.reachable('n0')).toHaveLength(6);
    expect(sim.warnings).toEqual([]);
  });
});
