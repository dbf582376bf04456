import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { consulSource, createDiscovery, dnsSource } from '../src/index.js';
import { startServiceDns } from './kubernetes-dns.js';
import { startScriptedConsul } from './scripted-consul.js';

test.each([
  ['orders', 'api-1', 'engram:orders:api-1'],
  ['shop/eu', '[fd00::7]:7946', 'engram:shop%2Feu:[fd00::7]:7946'],
  ['orders', 'east/api 1', 'engram:orders:east/api 1'],
])('in Consul, the node of %s named %s has the same id after each start', async (cluster, nodeId, id) => {
  const { server, services } = await startScriptedConsul();
  for (const swim of ['10.0.0.1:7946', '10.0.0.2:7946']) {
    const discovery = createDiscovery({ sources: [consulSource({ address: server.address, timeoutMs: 60_000 })] });
    await discovery.register({ cluster, nodeId, swim, http: '10.0.0.1:80' });
    await discovery.stop();
  }
  expect([...services.keys()]).toEqual([id]);
  expect(services.get(id).Address).toBe('10.0.0.2');
  expect(services.get(id).Checks.at(-1).CheckID).toBe(`service:${id}`);
});

test("with records: 'srv', a headless Service gives each declared port, and its pods get no datagram", async () => {
  const pod = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => pod.close());
  await once(pod, 'listening');
  const first = once(pod, 'message');
  const { port } = pod.address();
  const resolver = await startServiceDns('orders.test', { http: 80, statsd: port });
  const source = dnsSource({ name: 'orders.test', records: 'srv', resolver, timeoutMs: 60_000 });
  await using discovery = createDiscovery({ sources: [source] });
  expect((await discovery.discover()).endpoints.toSorted()).toEqual([`127.0.0.1:${port}`, '127.0.0.1:80'].sort());
  pod.send('last', port, '127.0.0.1');
  expect(String((await first)[0])).toBe('last');
});
