import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadOnThisMachine } from './machine-checks.js';

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'engram-config-'));
  writeFileSync(join(dataDir, 'node.json'), '{"format":1,"node_id":"first"}');
  writeFileSync(join(dataDir, 'cluster.json'), '{"format":1,"name":"orders","cluster_id":"the-id"}');
});
afterEach(() => rmSync(dataDir, { recursive: true }));

test('one attempt reports the faults of values, data directory and certificates, with the warnings, and changes nothing', async () => {
  const env = {
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_SWIM_BIND: '10.0.0.5:7946',
    ENGRAM_SERVER_GRPC_BIND: '127.0.0.1:50051',
    ENGRAM_SERVER_TLS_CERT_FILE: join(dataDir, 'node.json'),
    ENGRAM_SERVER_TLS_KEY_FILE: join(dataDir, 'node.json'),
  };
  await expect(
    loadOnThisMachine({ env, flags: { dataDir, nodeId: 'renamed', logLevel: 'loud' } }),
  ).rejects.toMatchObject({
    problems: ['log.level', 'cluster.swim.bind', 'node.id', 'cluster.name', 'server.tls'].map((key) => ({ key })),
    message: expect.stringContaining('warning: server.grpc_bind is a loopback address'),
  });
  expect(readdirSync(dataDir).sort()).toEqual(['cluster.json', 'node.json']);
});

test('a default that stands in for a misspelled setting is not blamed', async () => {
  await expect(loadOnThisMachine({ flags: { dataDir, clusterMode: 'distribted' } })).rejects.toMatchObject({
    problems: [{ key: '--cluster-mode' }],
  });
  await expect(loadOnThisMachine({ flags: { dataDir } })).rejects.toMatchObject({
    problems: [{ key: 'cluster.enabled' }],
  });
});

test('the configuration that fits the directory is accepted', async () => {
  const flags = { dataDir, nodeId: 'first', clusterMode: 'distributed' };
  expect(await loadOnThisMachine({ env: { ENGRAM_CLUSTER_NAME: 'orders' }, flags })).toMatchObject({ warnings: [] });
});
