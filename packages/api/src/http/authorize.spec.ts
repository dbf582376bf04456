import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseNodeId } from '@engram/kernel';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';
import { KeyAdmin } from '../access/key-admin.js';
import { openAccess, type OpenedAccess } from '../access/open-access.js';
import { concernsSpaces, permissions, roleNames, rolesWith, type Permission, type Role } from '../access/roles.js';
import { faultOfMcpOrigin, rejectCrossOrigin } from './cross-origin.js';
import { permissionOf, resources } from './resources.js';

const headersOf = {} as Record<Role, { authorization: string }>;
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
  node = await httpNode({}, {}, () => ({ access: keys.access }));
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
    'clusterConflicts getMemory getMemoryHistory listMemories listPatterns mcp recall recallByQuery recallStream recallStreamByQuery runConsolidation',
  );
  expect(needing('write')).toBe('forgetMatching forgetMemory storeBatch storeMemory');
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
  const { paths } = (await node.server.inject('/api/v1/openapi.json')).json();
  for (const [path, methods] of Object.entries<Record<string, { operationId: string }>>(paths))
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
  const request = { headers: { origin, host: 'localhost:7432' }, routeOptions: { url: '/mcp' } } as never;
  expect(faultOfMcpOrigin(request) !== undefined).toBe(isForeign);
  if (isForeign) expect(() => rejectCrossOrigin(request)).toThrow('cross-origin');
});
