import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { describe, expect, onTestFinished, test } from 'vitest';
import { has, startCoreDns } from '../../test/dns-servers.js';
import { forever, ScriptedServer, sendJson } from '../../test/scripted-server.js';
import { dnsSource } from './dns-source.js';

const name = 'orders.shop.svc.cluster.local';
const pod = '127.0.0.1';

/** What CoreDNS reads of a headless Service with one pod, by the last part of the path. */
function objectsOf(ports) {
  const metadata = { name: 'orders', namespace: 'shop', resourceVersion: '1' };
  const spec = { type: 'ClusterIP', clusterIP: 'None', clusterIPs: ['None'], ports };
  const slice = {
    metadata: { ...metadata, labels: { 'kubernetes.io/service-name': 'orders' } },
    addressType: 'IPv4',
    ports,
    endpoints: [{ addresses: [pod], conditions: { ready: true } }],
  };
  return {
    namespaces: ['v1', 'Namespace', { metadata: { name: 'shop', resourceVersion: '1' } }],
    services: ['v1', 'Service', { metadata, spec }],
    endpoints: ['v1', 'Endpoints', { metadata, subsets: [{ addresses: [{ ip: pod }], ports }] }],
    endpointslices: ['discovery.k8s.io/v1', 'EndpointSlice', slice],
  };
}

/** Looks the Service up in a real CoreDNS, behind which the API server is scripted. */
async function endpointsOf(ports) {
  const objects = objectsOf(ports.map((port) => ({ protocol: 'TCP', ...port })));
  await using api = await ScriptedServer.start(({ path, query }, response) => {
    if (path === '/version') return sendJson(response, { major: '1', minor: '18' });
    const [apiVersion, kind, item] = objects[path.split('/').at(-1)] ?? [];
    if (!kind || query.has('sendInitialEvents')) return sendJson(response, {}, 404);
    if (query.has('watch')) return response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
    sendJson(response, { apiVersion, kind: `${kind}List`, metadata: { resourceVersion: '1' }, items: [item] });
  });
  const server = await startCoreDns(api.address);
  onTestFinished(() => server.stop());
  const lookUp = (options) =>
    dnsSource({ name, resolver: server.address, timeoutMs: 5_000, ...options }).lookUp(forever);
  await expect
    .poll(() => lookUp({ records: 'srv' }), { timeout: 20_000 })
    .toHaveProperty('endpoints.length', ports.length);
  return (await lookUp({})).endpoints;
}

const portOf = ({ address }) => Number(address.split(':')[1]);

describe.skipIf(!has('coredns', '-version'))('CoreDNS', { meta: { skipReason: 'coredns is not installed' } }, () => {
  test.each(['http', 'web', ''])('the HTTP port "%s" of a headless Service is left out', async (portName) => {
    await using web = await ScriptedServer.start((_, response) => response.end());
    expect(await endpointsOf([{ name: portName, port: portOf(web) }])).toEqual([`${pod}:7946`]);
  });

  test('a SWIM port other than the default is found beside the HTTP port', async () => {
    await using web = await ScriptedServer.start((_, response) => response.end());
    const swim = createSocket('udp4').bind(0, pod);
    onTestFinished(() => swim.close());
    await once(swim, 'listening');
    const { port } = swim.address();
    const ports = [
      { name: 'web', port: portOf(web) },
      { name: 'gossip', port },
    ];
    expect(await endpointsOf(ports)).toEqual([`${pod}:7946`, `${pod}:${port}`]);
  });
});
