/** Clusters in the simulated world: the core and its driver, with real bytes on a network with simulated faults. */
import { describe, expect, test } from 'vitest';
import { nightly, someOf } from '../../../tools/testing/test-tier.js';
import type { Member } from '../src/core/index.js';
import type { SimulatedNode, SimulateSwimOptions } from '../src/testing/index.js';
import { addressOf, claim, identity, packetBytes } from './swim-fixtures.js';
import { Observed, names, convergeMs } from './cluster-fixtures.js';
const falseDeaths = (cluster: Observed, killed: readonly string[], sinceMs = 0): string[] =>
  cluster.deaths(sinceMs).filter((id) => !killed.includes(id));
const seeds = [1, ...nightly(2, 3, 4, 5)];
/** How long a cluster is watched after an event. Both times outlast the longest suspicion and a full sync. */
const watchedMs = Math.max(...someOf([16_000, 60_000]));

describe.each(seeds)('eight nodes, seed %i', (seed) => {
  test('find each other through one seed', () => {
    const cluster = new Observed({ nodes: 8, seed });
    expect(convergeMs(cluster, 5_000)).toBeLessThan(5_000);
    expect(cluster.effects('join-finished').every(({ effect }) => effect.failed.length === 0)).toBe(true);
  });

  test('all see a killed node as dead within three seconds, and declare no other dead', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(10_000 + 31 * seed);
    const killedAt = cluster.cluster.world.nowMs;
    cluster.cluster.kill(5);
    cluster.runTo(killedAt + 3_000);
    expect([...cluster.changes('member-dead', 'n5', killedAt).keys()].sort()).toEqual(
      names(0, 8).filter((name) => name !== 'n5'),
    );
    cluster.runTo(killedAt + watchedMs);
    expect(falseDeaths(cluster, ['n5'])).toEqual([]);
  });

  test('see a node that returns, with its disk and without @slow', () => {
    for (const storage of ['kept', 'lost'] as const) {
      const cluster = new Observed({ nodes: 8, seed });
      cluster.runTo(5_000);
      cluster.cluster.kill(5);
      cluster.runTo(10_000);
      cluster.cluster.restart(5, { storage });
      expect(convergeMs(cluster, 3_000)).toBeLessThan(3_000);
    }
  });

  test('see a restart that is too short to be detected as a death', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(5_000);
    cluster.cluster.kill(5);
    cluster.cluster.restart(5);
    cluster.runTo(15_000);
    expect(cluster.cluster.converged()).toBe(true);
    expect(cluster.changes('member-restarted', 'n5').size).toBe(7);
    expect(falseDeaths(cluster, [])).toEqual([]);
  });

  test('see a node leave at once, as left and not as dead', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(5_000);
    cluster.cluster.leave(5);
    cluster.runTo(6_000);
    expect(cluster.effects('leave-finished')).toMatchObject([{ node: 'n5', effect: { confirmed: 3 } }]);
    expect(cluster.changes('member-left', 'n5').size).toBe(8);
    cluster.runTo(watchedMs);
    expect(cluster.deaths()).toEqual([]);
  });

  test('converge after a split into two halves, and no member is declared dead afterwards @slow', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(5_000);
    cluster.cluster.partition(names(0, 4), names(4, 8));
    cluster.runTo(65_000);
    expect(Object.values(cluster.cluster.node(0).view).filter((state) => state === 'dead')).toHaveLength(4);
    cluster.cluster.heal();
    const healedAt = cluster.cluster.world.nowMs;
    expect(convergeMs(cluster, 60_000)).toBeLessThan(60_000);
    cluster.runTo(healedAt + 60_000);
    expect(cluster.cluster.converged()).toBe(true);
    expect(cluster.deaths(healedAt + 5_000)).toEqual([]);
  });

  test('converge after one node was isolated for longer than dead members are remembered @slow', () => {
    const cluster = new Observed({ nodes: 8, seed, seeds: 2, swim: { deadMs: 120_000, leftMs: 120_000 } });
    cluster.runTo(5_000);
    cluster.cluster.partition(['n6'], names(0, 6).concat('n7'));
    cluster.runTo(305_000);
    expect(cluster.cluster.node(0).view).not.toHaveProperty('n6');
    expect(cluster.cluster.node(6).view).toEqual({});
    cluster.cluster.heal();
    expect(convergeMs(cluster, 60_000)).toBeLessThan(60_000);
  });

  test('all killed and started again at once converge, without members from before', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(5_000);
    for (const { name } of cluster.cluster.nodes) cluster.cluster.kill(name);
    cluster.runTo(6_000);
    for (const { name } of cluster.cluster.nodes) cluster.cluster.restart(name);
    expect(convergeMs(cluster, 15_000)).toBeLessThan(15_000);
    expect(cluster.cluster.nodes.every(({ members }) => members.every(({ generation }) => generation > 1))).toBe(true);
  });

  test('lose no member on a network that drops a twentieth of the datagrams @slow', () => {
    const cluster = new Observed({ nodes: 8, seed, link: { loss: 0.05, duplicate: 0.01, reorder: 0.01 } });
    cluster.runTo(300_000);
    expect(cluster.deaths()).toEqual([]);
    expect(cluster.cluster.converged()).toBe(true);
  });

  test('see the others alive although one of them freezes again and again @slow', () => {
    const cluster = new Observed({ nodes: 8, seed });
    const frozen = cluster.cluster.world.random('freezes');
    for (let atMs = 5_000; atMs < 120_000; atMs += 4_000)
      cluster.cluster.world.at(atMs, () => {
        cluster.cluster.pause(2, 100 + frozen.below(2_900));
      });
    cluster.runTo(120_000);
    expect(falseDeaths(cluster, ['n2'])).toEqual([]);
    cluster.runTo(130_000);
    expect(cluster.cluster.converged()).toBe(true);
  });

  test('deliver a broadcast once to each node', () => {
    const cluster = new Observed({ nodes: 8, seed });
    cluster.runTo(5_000);
    cluster.cluster.node(3).dispatch({ kind: 'broadcast', request: 9, topic: 'news', bytes: Uint8Array.of(1) });
    cluster.runTo(10_000);
    expect(
      cluster
        .effects('broadcast-received')
        .map(({ node }) => node)
        .sort(),
    ).toEqual(names(0, 8).filter((name) => name !== 'n3'));
  });
});

describe.each(seeds)('forged metadata, seed %i', (seed) => {
  const truth = Uint8Array.of(1, 2, 3);

  test.each([0, 1])(
    'that one node receives with an incarnation %i higher is replaced everywhere within seconds',
    (ahead) => {
      const cluster = new Observed({ nodes: 8, seed, metadataOf: () => truth });
      cluster.runTo(5_000);
      const { generation, incarnation, address } = cluster.cluster.node('n0').member('n3') as Member;
      const lie = claim('n3', 'alive', {
        address,
        generation,
        incarnation: incarnation + ahead,
        metadata: { version: 2 ** 32 - 1, bytesLength: 1, bytes: Uint8Array.of(6), hash: undefined },
      });
      cluster.cluster
        .node('n0')
        .dispatch({ kind: 'datagram-received', from: addressOf('x'), bytes: packetBytes(identity('x'), lie) });
      expect(cluster.cluster.node('n0').member('n3')?.metadata.bytes).toEqual(Uint8Array.of(6));
      cluster.runTo(8_000);
      for (const node of cluster.cluster.running) expect(node.member('n3')?.metadata.bytes).toEqual(truth);
    },
  );
});

test('ten thousand invented members enter views by the dozen, are forgotten after minutes, and harm no real member @slow', () => {
  const cluster = new Observed({ nodes: 8, seed: 1, preset: 'lan' });
  const { world } = cluster.cluster;
  const invented = (node: SimulatedNode): number => node.members.filter(({ id }) => id.startsWith('f')).length;
  cluster.runTo(60_000);
  for (let i = 0; i < 10_000; i += 20) {
    const bytes = packetBytes(identity('x'), ...Array.from({ length: 20 }, (_, k) => claim(`f${i + k}`)));
    world.at(60_000 + i / 10, () =>
      cluster.cluster.node((i / 20) % 8).dispatch({ kind: 'datagram-received', from: addressOf('x'), bytes }),
    );
  }
  cluster.runTo(65_000);
  for (const node of cluster.cluster.running) expect(invented(node)).toBeLessThan(200);
  cluster.runTo(15 * 60_000);
  for (const node of cluster.cluster.running) expect(invented(node)).toBe(0);
  expect(falseDeaths(cluster, []).filter((id) => id.startsWith('n'))).toEqual([]);
});

describe.each(seeds)('two nodes with one id, seed %i', (seed) => {
  const twins = (startEveryMs: number): Observed =>
    new Observed({ nodes: 5, seed, startEveryMs, idOf: (name) => (name === 'n4' ? 'n3' : name) });
  const silent = (cluster: Observed): string[] => cluster.effects('superseded').map(({ node }) => node);

  test('the one that started later continues, the earlier one stops taking part, and all agree', () => {
    const cluster = twins(1_500);
    cluster.runTo(6_000 + watchedMs);
    expect(silent(cluster)).toEqual(['n3']);
    for (const i of [0, 1, 2, 4])
      expect(cluster.cluster.node(i).member('n3')).toMatchObject({
        state: 'alive',
        address: cluster.cluster.node(4).address,
      });
  });

  test('of two that started in the same second exactly one continues', () => {
    const cluster = twins(10);
    cluster.runTo(watchedMs);
    expect(silent(cluster)).toHaveLength(1);
    expect(cluster.effects('refuted', watchedMs / 2)).toEqual([]);
  });
});

test('a run replays: the same seed gives the same trace of effects @slow', () => {
  const traceOf = () => {
    const cluster = new Observed({ nodes: 8, seed: 3, link: { loss: 0.1 } });
    cluster.cluster.world.at(5_000, () => cluster.cluster.kill(4));
    cluster.runTo(30_000);
    return [cluster.cluster.world.hash(), cluster.seen];
  };
  expect(traceOf()).toEqual(traceOf());
});

describe('three nodes', () => {
  function converged(options: Partial<SimulateSwimOptions> = {}) {
    const observed = new Observed({ nodes: 3, seed: 1, ...options });
    observed.cluster.runUntilConverged();
    return { observed, cluster: observed.cluster };
  }

  test('see a dead node return without its disk', () => {
    const { observed, cluster } = converged();
    cluster.kill('n2');
    cluster.run({ forMs: 3_000 });
    expect(observed.deaths()).toEqual(['n2', 'n2']);
    cluster.restart('n2', { storage: 'lost' });
    expect(convergeMs(observed, 3_000)).toBeLessThan(3_000);
  });

  test.each([
    ['remembered', 100_000, { n1: 'alive', n2: 'dead' }],
    ['forgotten', 10_000, { n1: 'alive' }],
  ])('take back an isolated node that is %s, and declare none dead afterwards', (_name, deadMs, view) => {
    const { observed, cluster } = converged({ swim: { deadMs, leftMs: deadMs, syncMs: deadMs / 10 } });
    cluster.partition(['n0', 'n1'], ['n2']);
    cluster.run({ forMs: 20_000 });
    expect(cluster.node('n0').view).toEqual(view);
    const healedAt = cluster.world.nowMs;
    cluster.heal();
    cluster.runUntilConverged({ withinMs: 20_000 });
    cluster.run({ forMs: 3_000 });
    expect([cluster.converged(), observed.deaths(healedAt)]).toEqual([true, []]);
  });

  test('probe through the third where one cannot reach another', () => {
    const { observed, cluster } = converged();
    cluster.block(['n1'], ['n2']);
    cluster.run({ forMs: 4_000 });
    expect(observed.effects('member-suspect')).toEqual([]);
    const probes = observed
      .effects('probe-finished')
      .filter(({ node, effect }) => node === 'n1' && effect.member === 'n2');
    expect(probes.at(-1)!.effect.outcome).toBe('acked-by-relay');
  });

  test('lose no member when datagrams are dropped, doubled and reordered', () => {
    const { observed, cluster } = converged({ link: { loss: 0.15, duplicate: 0.1, reorder: 0.1 } });
    cluster.run({ forMs: 8_000 });
    expect(observed.deaths()).toEqual([]);
  });

  test('take back a node that froze until it was dead, which accuses no other', () => {
    const { observed, cluster } = converged();
    cluster.pause('n2', 4_000);
    cluster.run({ forMs: 7_000 });
    expect([cluster.converged(), observed.deaths()]).toEqual([true, ['n2', 'n2']]);
  });

  test('all receive metadata that is larger than a datagram', () => {
    const { cluster } = converged();
    const bytes = new Uint8Array(1_500).fill(7);
    cluster.node('n2').dispatch({ kind: 'set-metadata', request: 9, bytes });
    cluster.run({ forMs: 2_000 });
    for (const node of cluster.running) {
      const { metadata } = node.member('n2')!;
      expect([metadata.version, metadata.bytesLength, Buffer.compare(metadata.bytes!, bytes)]).toEqual([1, 1_500, 0]);
    }
  });
});
