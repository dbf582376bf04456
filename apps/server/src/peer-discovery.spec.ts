import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { discoverySources } from './peer-discovery.js';

function discoveryFrom(env: Record<string, string>) {
  const { config } = resolveConfig({ env: { ENGRAM_CLUSTER_ENABLED: 'true', ...env }, flags: {} });
  return discoverySources(config.cluster).map(({ name }) => name);
}

test('without sources in the configuration there is no discovery', () => {
  expect(discoveryFrom({})).toEqual([]);
});

test('static seeds are used in addition to the listed sources', () => {
  const sources = discoveryFrom({
    ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'multicast',
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: '10.0.0.5:7946',
  });
  expect(sources.sort()).toEqual(['multicast', 'static']);
});

test('each source accepts all of its keys at once', () => {
  const settings = {
    SOURCES: 'static,dns,consul,etcd,kubernetes,aws,multicast',
    STATIC_SEEDS: '127.0.0.1:7946',
    DNS_NAME: 'engram-headless',
    DNS_RESOLVER: '127.0.0.1:53',
    CONSUL_ADDRESS: '127.0.0.1:8500',
    CONSUL_TAG: 'blue',
    CONSUL_TOKEN: 'token',
    CONSUL_DATACENTER: 'east',
    ETCD_ENDPOINTS: 'http://127.0.0.1:2379',
    ETCD_USERNAME: 'engram',
    ETCD_PASSWORD: 'password',
    KUBERNETES_NAMESPACE: 'default',
    KUBERNETES_PORT_NAME: 'swim',
    KUBERNETES_KUBECONFIG: 'kubeconfig.yaml',
    AWS_REGION: 'eu-central-1',
    AWS_TAG_VALUE: 'prod',
    MULTICAST_INTERFACE: '127.0.0.1',
  };
  const env = Object.fromEntries(
    Object.entries(settings).map(([key, value]) => [`ENGRAM_CLUSTER_DISCOVERY_${key}`, value]),
  );
  expect(discoveryFrom(env)).toEqual(settings.SOURCES.split(','));
});

test('Consul gets the token that its file holds now, or the last one while the file is missing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-token-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'token');
  writeFileSync(file, 'first\n');
  const tokens = [];
  await using consul = createServer((request, response) => {
    tokens.push(request.headers['x-consul-token']);
    response.end('[]');
  });
  await once(consul.listen(0, '127.0.0.1'), 'listening');
  const env = {
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'consul',
    ENGRAM_CLUSTER_DISCOVERY_CONSUL_ADDRESS: `127.0.0.1:${consul.address().port}`,
    ENGRAM_CLUSTER_DISCOVERY_CONSUL_TOKEN_FILE: file,
  };
  const [source] = discoverySources(resolveConfig({ env, flags: {} }).config.cluster);
  const lookUp = () => source.lookUp({ signal: new AbortController().signal });

  await lookUp();
  writeFileSync(file, 'second\n');
  await lookUp();
  rmSync(file);
  await lookUp();
  expect(tokens).toEqual(['first', 'second', 'second']);
});

test('a source that does not work on this machine is refused, and the error names its configuration key', () => {
  const asked = {
    ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'multicast',
    ENGRAM_CLUSTER_DISCOVERY_MULTICAST_INTERFACE: 'no-such-interface',
  };
  expect(() => discoveryFrom(asked)).toThrow(
    expect.objectContaining({
      code: 'invalid_config',
      message: expect.stringMatching(/^cluster\.discovery\.multicast cannot be used: .*no-such-interface/) as string,
      hint: expect.stringContaining('engram config check') as string,
    }) as Error,
  );
});
