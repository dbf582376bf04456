import { createDiscovery, dnsSource, staticSource, type DiscoverySource } from '@engram/discovery';
import { createSwim } from '@engram/swim';
import { afterAll, expect, test } from 'vitest';
import { simulateService, type ServiceProcess, type SimulateServiceOptions } from '../index.js';
import { stopLingering } from './ambient/ambient.js';

afterAll(stopLingering);

const brief = { seeds: 1, faults: [], durationMs: 1_000 };
const all = ['127.0.0.1:7946', '127.0.0.2:7946', '127.0.0.3:7946'];

test.each([
  ['a list of addresses', () => staticSource({ peers: all }), all],
  ['the names of processes', () => staticSource({ peers: ['n1', 'n3.shop.internal'] }), [all[0], all[2]]],
  ['the name of the service', () => staticSource({ peers: ['shop.internal'] }), all],
  ['A records', () => dnsSource({ name: 'shop.internal', port: 7_946 }), all],
  ['SRV records', () => dnsSource({ name: '_swim._tcp.shop.internal' }), all],
])('discovery finds simulated processes by %s', async (_, source, expected) => {
  const service = {
    async start() {
      await using discovery = createDiscovery({ sources: [source()] });
      return await discovery.discover();
    },
    invariant: (found) => expect(found[0].endpoints).toEqual(expected),
  };
  await simulateService(() => service, brief);
});

test('swim looks up the names of its peers in the simulated DNS', async () => {
  const service = {
    async start({ name, address }: ServiceProcess) {
      const node = await createSwim({ cluster: 'shop', name, listen: address, peers: ['shop.internal'] });
      await node.join();
      return node;
    },
    invariant: (nodes) => nodes.every(({ members }) => members.reachable.length === 3),
  };
  await simulateService(() => service, brief);
});

function discoveredMembers(source: () => DiscoverySource, options: SimulateServiceOptions) {
  const service = {
    async start({ name, address, host }: ServiceProcess) {
      const discovery = createDiscovery({ sources: [source()], self: [address] });
      discovery.start();
      const node = await createSwim({ cluster: 'shop', name, listen: address, peers: discovery.peers() });
      // Meanwhile the others find this port bound.
      await host.sleep(200 * host.random());
      await node.join();
      const close = async () => {
        await node[Symbol.asyncDispose]();
        await discovery.close();
      };
      return { node, close };
    },
    invariant: (services) => services.every(({ node }) => node.members.reachable.length === services.length),
  };
  return simulateService(() => service, options);
}

test('members that discovery introduces meet under faults @slow', async () => {
  await discoveredMembers(() => staticSource({ peers: all }), { seeds: 5 });
});

test('members that DNS introduces meet through deploys @slow', async () => {
  await discoveredMembers(() => dnsSource({ name: 'shop.internal' }), { seeds: 5, orchestrator: {} });
});

function membersWithRanges(ports: string, options: SimulateServiceOptions) {
  const service = {
    async start() {
      const node = await createSwim({ cluster: 'shop', listen: `0.0.0.0:${ports}`, peers: [`shop.internal:${ports}`] });
      await node.join();
      return node;
    },
    invariant: (nodes) => nodes.every(({ members }) => members.reachable.length === nodes.length),
  };
  return simulateService(() => service, options);
}

test.each(['7946-7961', '7940-7950'])('members without names meet on the ports %s', async (ports) => {
  await membersWithRanges(ports, brief);
});

test('members with a range of ports meet through faults and deploys @slow', async () => {
  await membersWithRanges('7946-7961', { seeds: 5, orchestrator: {} });
});
