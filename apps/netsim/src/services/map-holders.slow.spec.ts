/** Maps that only some members of a swim cluster open. */
import { SimulatedMachine, Simulation } from '@engram/cluster/internal/simulation';
import { openSharedMap } from '@engram/gossip';
import { setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { createSwim } from '@engram/swim';
import { expect, test, vi } from 'vitest';
import { simulatedDns } from './simulated-dns.js';
import { simulatedHost } from './simulated-host.js';

class Member extends SimulatedMachine {
  swim;
  /** The receivers of the messages of its maps. */
  sentTo: string[] = [];
  /** Its messages to these members are lost. */
  losesTo = new Set<string>();
  cluster;
  swimOptions;

  protected boot(env) {
    const { world, members } = this.cluster;
    const host = simulatedHost(
      this,
      env,
      world.network,
      simulatedDns(this, () => members),
    );
    env.clock.soon(async () => {
      const peers = [members[0].swimAddress];
      this.swim = await createSwim({
        cluster: 'shop',
        name: this.id,
        listen: this.swimAddress,
        peers,
        host,
        ...this.swimOptions,
      });
      await this.swim.join().catch(() => undefined);
    });
    return {};
  }

  open(name = 'map') {
    const { swim } = this;
    const carrier = {
      name: swim.name,
      address: swim.address,
      host: swim.host,
      get members() {
        return swim.members;
      },
      on: (type, listener) => swim.on(type, listener),
      handle: (handler, options) => swim.handle(handler, options),
      request: (to, bytes, options) => {
        this.sentTo.push(to);
        return this.losesTo.has(to) ? Promise.reject(new Error('lost')) : swim.request(to, bytes, options);
      },
    };
    return this.cluster.settle(openSharedMap<number>({ swim: carrier, name }));
  }
}

class Cluster extends Simulation {
  members: Member[] = [];

  /** The members are sorted by name. */
  static async of(count: number, swimOptions: readonly object[] = []): Promise<Cluster> {
    const cluster = new Cluster(1, 0);
    for (let number = 1; number <= count; number++) {
      const member = Object.assign(new Member(cluster.world, number, () => undefined), {
        cluster,
        swimOptions: swimOptions[number - 1],
      });
      cluster.members.push(member.switchOn());
    }
    await cluster.run(60_000, () => cluster.members.every(({ swim }) => swim?.members.reachable.length === count));
    cluster.members.sort((a, b) => (a.id < b.id ? -1 : 1));
    return cluster;
  }

  /** Runs the writes while all others take these members for dead. */
  async whileApart(apart: readonly Member[], write: () => void): Promise<void> {
    const rest = this.members.filter((member) => !apart.includes(member));
    const stops = ['datagram', 'connect', 'request', 'reply'] as const;
    const pairs = apart.flatMap(({ id }) => rest.map((other) => [id, other.id]));
    setFirewall(
      this.world,
      pairs.flatMap(([a, b]) => [
        { from: a, to: b, stops },
        { from: b, to: a, stops },
      ]),
    );
    const isApart = ({ swim }) => apart.every(({ id }) => swim.members.get(id).state === 'dead');
    expect(await this.run(60_000, () => rest.every(isApart))).toBe(true);
    write();
    await this.run(1_000);
    setFirewall(this.world, []);
    const { members } = this;
    await this.run(120_000, () => members.every(({ swim }) => swim.members.reachable.length === members.length));
  }
}

const silenced = () => vi.spyOn(process, 'emitWarning').mockReturnValue();

test('the holders of a map for each tenant repair what a split has cost, wherever their names sort', async () => {
  using _warnings = silenced();
  const cluster = await Cluster.of(12);
  const [first, ...others] = cluster.members;
  const tenants = [];
  for (const other of others) tenants.push([await first.open(other.id), await other.open(other.id)]);
  for (const [here] of tenants) here.set('deleted', 1);
  await cluster.run(1_000);
  await cluster.whileApart([first], () => {
    for (const [here, there] of tenants) {
      here.delete('deleted');
      there.set('there', 1);
    }
  });
  await cluster.run(5_000);
  expect(tenants.flat().map((map) => [...map.keys()])).toEqual(Array(22).fill(['there']));
});

test('holders that open and close later are compared, also if their first messages are lost', async () => {
  using _warnings = silenced();
  const cluster = await Cluster.of(6);
  const [oldest, closing, , latest] = cluster.members;
  const [kept, closed] = [await oldest.open(), await closing.open()];
  kept.set('first', 1);
  await cluster.run(60_000);
  await cluster.settle(closed.close());
  latest.losesTo.add(oldest.id);
  const late = await latest.open();
  await cluster.run(60_000);
  expect(late.size).toBe(0);
  latest.losesTo.clear();
  expect(await cluster.run(15_000, () => late.has('first'))).toBe(true);
  kept.set('pushed', 1);
  expect(await cluster.run(100, () => late.has('pushed'))).toBe(true);
});

test('gateways hear of a worker when it opens, and get none of its writes', async () => {
  const cluster = await Cluster.of(20);
  const workers = [0, 3, 10].map((at) => cluster.members[at]);
  const maps = [];
  for (const worker of workers) maps.push(await worker.open());
  await cluster.run(1_000);
  const names = workers.map(({ id }) => id);
  const toGateways = () => workers.flatMap(({ sentTo }) => sentTo).filter((to) => !names.includes(to)).length;
  const whileOpening = toGateways();
  // The first comparison may begin before the last answer has come.
  expect(whileOpening).toBeLessThanOrEqual(3 * (17 + 1));
  for (let second = 0; second < 30; second++) {
    for (const map of maps) map.set('key', second);
    await cluster.run(1_000);
  }
  expect([toGateways(), maps.map((map) => map.get('key'))]).toEqual([whileOpening, [29, 29, 29]]);
});

test('large values pass both ways between members whose swim has different limits', async () => {
  const cluster = await Cluster.of(2, [{ protocol: { messageBytesMax: 4_000 } }]);
  const maps = [await cluster.members[0].open(), await cluster.members[1].open()];
  const reports = [];
  for (const [at, map] of maps.entries()) {
    map.on('peer-reported', (report) => reports.push(report));
    map.set(`${at}`, 'x'.repeat(100_000));
  }
  await cluster.settle(Promise.all(maps.map((map) => map.replicated())), 5_000);
  expect([maps.map(({ size }) => size), reports]).toEqual([[2, 2], []]);
});
