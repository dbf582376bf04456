import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { forwardedByHeader, operationsAlone, type Caller } from '@engram/engine/internal/node';
import { parseNodeId, parseSpaceId } from '@engram/kernel';
import { createMemoryClient, MemoryDefinition } from '@engram/rpc';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { accountIn } from '../../test/fake-account.js';
import { FakeMembership } from '../../test/fake-membership.js';
import { FakePlacement } from '../../test/fake-placement.js';
import { httpNode, type HttpNode } from '../../test/http-node.js';
import { KeyAdmin } from '../access/key-admin.js';
import { openAccess, type OpenedAccess } from '../access/open-access.js';
import { concernsSpaces, permissions, roleNames, rolesWith, type Permission, type Role } from '@engram/contract/roles';
import { clusterService } from '../grpc/cluster-service.js';
import { startGrpcServer } from '../grpc/grpc-server.js';
import { faultOfMcpOrigin, rejectCrossOrigin } from './cross-origin.js';
import { permissionOf, resources } from './resources.js';
import { documentedPaths } from '../../test/quick-tier.js';

const headersOf = {} as Record<Role, { authorization: string }>;
const [membership, placement] = [new FakeMembership(), new FakePlacement()];
let dataDirectory: string;
let keys: OpenedAccess;
let node: HttpNode;

beforeAll(async () => {
  dataDirectory = mkdtempSync(join(tmpdir(), 'engram-keys-'));
  keys = await openAccess({
    mode: 'keys',
    nodeId: parseNodeId('one'),
    dataDirectory,
    replicated: undefined,
    onWithoutKey: () => {},
    onRefused: () => {},
  });
  for (const role of roleNames) {
    const { secret } = await new KeyAdmin(keys.access.store, Date.now).create({
      name: role,
      roles: [role],
      spaces: concernsSpaces(role) ? ['*'] : [],
    });
    headersOf[role] = { authorization: `Bearer ${secret.text}` };
  }
  node = await httpNode({}, { membership, placement }, () => ({ access: keys.access }));
});
afterAll(async () => {
  await node.close();
  await keys.close();
  rmSync(dataDirectory, { recursive: true });
});

test('each permission belongs to these roles', () => {
  expect(
    Object.fromEntries(Object.keys(permissions).map((each) => [each, rolesWith(each as Permission).join(' ')])),
  ).toEqual({
    describe: 'reader writer admin operator',
    read: 'reader writer admin',
    write: 'writer admin',
    manage: 'admin',
    monitor: 'monitor operator',
    operate: 'operator',
    keys: 'operator',
  });
});

test('only these routes are open, and only these need less than the role operator', () => {
  const needing = (permission: string) =>
    resources
      .flatMap((resource) => Object.keys(resource.permissions))
      .filter((id) => permissionOf(id) === permission)
      .sort()
      .join(' ');
  expect(needing('nothing')).toBe('livez readyz root');
  expect(needing('describe')).toBe('getSpace listSpaces');
  expect(needing('read')).toBe(
    'clusterConflicts getByKey getMemory getMemoryHistory listMemories listPatterns mcp recall recallByQuery recallStream recallStreamByQuery runConsolidation',
  );
  expect(needing('write')).toBe('forgetByKey forgetMatching forgetMemory storeBatch storeMemory');
  expect(needing('manage')).toBe('deleteSpace resolveConflicts setSpacePolicy');
  expect(needing('keys')).toBe('acceptAudit auditLog createKey listKeys revokeKey rotateKey');
  expect(needing('monitor').split(' ')).toEqual([
    ...[
      'clusterBalance',
      'clusterConvergence',
      'clusterDivergence',
      'clusterEvents',
      'clusterHealth',
      'clusterMembers',
    ],
    ...['clusterNode', 'clusterNodes', 'clusterPartitions', 'decommissionStatus', 'discoveryHealth', 'drainStatus'],
    ...[
      'gossipHealth',
      'health',
      'metrics',
      'rebalanceStatus',
      'replicationConfig',
      'replicationLag',
      'replicationStatus',
    ],
    ...['systemHealth', 'systemStatus'],
  ]);
});

test('every route that needs a permission refuses a request without a key, and one whose role lacks it', async () => {
  for (const [path, methods] of Object.entries(documentedPaths()))
    for (const [method, { operationId }] of Object.entries(methods)) {
      const permission = permissionOf(operationId)!;
      if (permission === 'nothing') continue;
      const request = { method: method as 'GET', url: path.replace(/\{\w+\}/g, 'x') };
      const headers = headersOf[roleNames.findLast((role) => !rolesWith(permission).includes(role))!];
      const answers = [await node.server.inject(request), await node.server.inject({ ...request, headers })];
      expect([operationId, ...answers.map(({ statusCode }) => statusCode)]).toEqual([operationId, 401, 403]);
    }
  expect((await node.server.inject({ url: '/metrics', headers: headersOf.monitor })).statusCode).toBe(200);
});

test('a node is not stopped from another site, or unless the audit log has recorded it', async () => {
  const shutdown = (more = {}) =>
    node.server.inject({ method: 'POST', url: '/api/v1/shutdown', headers: { ...headersOf.operator, ...more } });
  expect((await shutdown({ origin: 'https://other.example' })).statusCode).toBe(400);
  vi.spyOn(keys.access.audit, 'record').mockRejectedValueOnce(new Error('the disk has failed'));
  expect([(await shutdown()).statusCode, node.shutdownsRequested()]).toEqual([500, 0]);
});

test.each([
  [undefined, false],
  ['http://localhost:7432', false],
  ['http://localhost:8000', true],
  ['http://localhost:7432.example', true],
  ['http://not-localhost:7432', true],
  ['null', true],
])('the origin %s is foreign to localhost:7432: %s', (origin, isForeign) => {
  const request = { headers: { origin, host: 'localhost:7432' } } as never;
  expect(faultOfMcpOrigin(request, '/mcp') !== undefined).toBe(isForeign);
  if (isForeign) expect(() => rejectCrossOrigin(request)).toThrow('cross-origin');
});

test('a backup is not read unless the audit log has recorded it', async () => {
  const record = vi.spyOn(keys.access.audit, 'record').mockRejectedValue(new Error('the disk has failed'));
  onTestFinished(() => record.mockRestore());
  const url = '/api/v1/cluster/backup/snapshot/20260101T000000Z-000000/files/manifest.json';
  expect((await node.server.inject({ url, headers: headersOf.operator })).statusCode).toBe(500);
});

test('the description of a node names no space to a key that only monitors', async () => {
  await node.engine.store({ space: parseSpaceId('secret'), content: 'tea', tags: [] });
  const namesSpace = async (role: Role) =>
    (await node.server.inject({ url: '/api/v1/cluster/nodes/node-1', headers: headersOf[role] })).body.includes(
      'secret',
    );
  expect([await namesSpace('operator'), await namesSpace('monitor')]).toEqual([true, false]);
});

async function revocableKey() {
  const admin = new KeyAdmin(keys.access.store, Date.now);
  const { key, secret } = await admin.create({ name: 'revocable', roles: ['writer', 'monitor'], spaces: ['*'] });
  return { key: secret.text, revoke: () => admin.revoke(key.id) };
}

test('an open stream of events ends when its key is revoked', async () => {
  const { key, revoke } = await revocableKey();
  const response = await node.server.inject({
    url: '/api/v1/cluster/events',
    headers: { authorization: `Bearer ${key}` },
    payloadAsStream: true,
  });
  expect(response.statusCode).toBe(200);
  await revoke();
  membership.happen('joined', 'newcomer', 'alive');
  for await (const chunk of response.stream()) expect(String(chunk)).not.toContain('newcomer');
});

test('an open stream of stores ends when its key is revoked', async () => {
  const { key, revoke } = await revocableKey();
  const operationsFor = keys.access.forClients(operationsAlone(node.engine));
  const server = await startGrpcServer({ bind: '127.0.0.1:0', engine: node.engine, operationsFor, log: console });
  const client = createMemoryClient({ address: server.address, key });
  onTestFinished(() => (client.close(), server.close(0)));
  const batches = new PassThrough({ objectMode: true });
  const answers = client.storeStream(batches)[Symbol.asyncIterator]();
  batches.write([{ memorySpace: 'streamed', content: 'before' }]);
  await answers.next();
  await revoke();
  batches.end([{ memorySpace: 'streamed', content: 'after' }]);
  await expect(answers.next()).rejects.toMatchObject({ code: 'unauthenticated' });
  expect(node.engine.space(parseSpaceId('streamed')).memories).toBe(1);
});

test('over gRPC, the cluster is shown to monitors, and changed by operators once the audit log has recorded it', async () => {
  const execute = vi.fn();
  const service = clusterService({
    accountant: { account: () => accountIn(new FakeMembership(), new FakePlacement()) },
    membership,
    placement,
    operator: { execute },
    access: keys.access,
  });
  const as = (role: Role) => ({ header: () => headersOf[role].authorization }) as never;
  const request = { nodeId: 'node-1', force: false };
  await expect(service.getClusterHealth({}, as('admin'))).rejects.toThrow('may not');
  expect(await service.getClusterHealth({}, as('monitor'))).toHaveProperty('nodes');
  for (const change of [service.addNode, service.removeNode]) {
    await expect(change(request, as('monitor'))).rejects.toThrow('may not');
    vi.spyOn(keys.access.audit, 'record').mockRejectedValueOnce(new Error('the disk has failed'));
    await expect(change(request, as('operator'))).rejects.toThrow('the disk has failed');
  }
  expect(execute).not.toHaveBeenCalled();
});

test('a client of gRPC cannot pass for a node', async () => {
  const operationsFor = vi.fn((caller: Caller) => operationsAlone(node.engine)(caller));
  const server = await startGrpcServer({ bind: '127.0.0.1:0', engine: node.engine, operationsFor, log: console });
  const client = new Client(server.address, credentials.createInsecure());
  onTestFinished(() => (client.close(), server.close(0)));
  const [path, same] = [`/${MemoryDefinition.fullName}/ListSpaces`, (bytes: Buffer) => bytes];
  const metadata = Metadata.fromHttp2Headers({ [forwardedByHeader]: 'node-2' });
  await new Promise((resolve) => client.makeUnaryRequest(path, same, same, Buffer.alloc(0), metadata, resolve));
  expect(operationsFor.mock.calls.map(([caller]) => caller.header(forwardedByHeader))).toEqual([undefined]);
});
