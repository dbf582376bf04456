import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ManualClock, parseNodeId } from '@engram/kernel';
import { errorStatus } from '@engram/rpc';
import { ClusterDefinition, decodeMessage, encodeMessage, methodPath } from '@engram/rpc/internal/node';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { accountIn } from '../../test/fake-account.js';
import { FakeMembership, nodeIn } from '../../test/fake-membership.js';
import { FakePlacement, mapOf } from '../../test/fake-placement.js';
import { start } from '../../test/standard-services-fixtures.js';
import { Access } from '../access/access.js';
import { AuditLog } from '../access/audit-log.js';
import { KeyAdmin } from '../access/key-admin.js';
import { KeyFile } from '../access/key-store.js';
import { newLocalKey } from '../access/local-key.js';

async function served(parts: object = {}) {
  const [membership, placement, commands] = [new FakeMembership(), new FakePlacement(), [] as object[]];
  membership.nodes = () => [nodeIn('node-1', 'alive'), { ...nodeIn('node-2', 'alive'), problems: ['its disk hangs'] }];
  membership.stateOf = () => 'alive';
  placement.known = mapOf('the-cluster', ['node-1', 'node-2'].map(parseNodeId));
  const operator = { execute: async (command: object) => ({ changed: commands.push(command) > 0 }) };
  const accountant = { account: () => accountIn(membership, placement) };
  const { server } = await start({
    cluster: { membership, placement, accountant, operator, access: undefined, ...parts },
  });
  const client = new Client(server.address, credentials.createInsecure());
  onTestFinished(() => client.close());
  /** Resolves to the response, or to the status of the failure. */
  const call = (name: keyof typeof ClusterDefinition.methods, request: object, key?: string) => {
    const method = ClusterDefinition.methods[name];
    const metadata = new Metadata();
    if (key !== undefined) metadata.set('authorization', `Bearer ${key}`);
    return new Promise((resolve) =>
      client.makeUnaryRequest(
        methodPath(ClusterDefinition, method),
        (given) => encodeMessage(method.requestType, method.requestType.fromPartial(given), 'the request'),
        (bytes) => decodeMessage(method.responseType, bytes, 'the response'),
        request,
        metadata,
        (error, response) => resolve(error?.code ?? response),
      ),
    );
  };
  return { call, commands };
}

test('nodes are added and removed with the commands of the HTTP routes', async () => {
  const { call, commands } = await served();
  expect(await call('addNode', { nodeId: 'node-2' })).toEqual({
    node: { id: 'node-2', liveness: 'alive', state: 'active', primaries: 0, replicas: 0, voter: false },
  });
  expect(await call('removeNode', { nodeId: 'node-1', force: true })).toMatchObject({ node: { primaries: 1_024 } });
  expect([await call('addNode', { nodeId: 'node-3' }), await call('removeNode', {})]).toEqual([
    status.NOT_FOUND,
    status.INVALID_ARGUMENT,
  ]);
  expect(commands).toEqual([
    { kind: 'undrain', node: 'node-2' },
    { kind: 'plan-moves' },
    { kind: 'decommission', node: 'node-1', force: true },
  ]);
});

test('health names every node and what it reports', async () => {
  const { call } = await served();
  expect(await call('getClusterHealth', {})).toMatchObject({
    status: 'degraded',
    nodes: [{ id: 'node-1', voter: true }, { id: 'node-2' }],
    problems: ['node node-2: its disk hangs'],
  });
});

test('a node that runs alone refuses changes', async () => {
  const { call } = await served({
    operator: undefined,
    placement: Object.assign(new FakePlacement(), { known: undefined }),
  });
  expect(await call('addNode', { nodeId: 'node-2' })).toBe(errorStatus.runs_alone.grpc);
});

test('where keys are wanted, only one that may operate changes the cluster, and that is recorded', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-cluster-service-'));
  const audit = await AuditLog.open(join(directory, 'audit'), Date.now);
  onTestFinished(() => audit.close().then(() => rmSync(directory, { recursive: true })));
  const [store, local] = [await KeyFile.open(directory), newLocalKey(Date.now())];
  const timing = { isCurrent: () => true, wallClockMs: Date.now, clock: new ManualClock() };
  const access = new Access({ store, isOptional: false, localKey: local.key, audit, ...timing });
  const { secret } = await new KeyAdmin(store, Date.now).create({ name: 'app', roles: ['writer'], spaces: ['*'] });
  const { call, commands } = await served({ access });
  for (const name of ['addNode', 'removeNode', 'getClusterHealth'] as const)
    expect([await call(name, { nodeId: 'node-2' }), await call(name, { nodeId: 'node-2' }, secret.text)]).toEqual([
      status.UNAUTHENTICATED,
      status.PERMISSION_DENIED,
    ]);
  expect(commands).toEqual([]);
  await call('removeNode', { nodeId: 'node-2' }, local.text);
  expect(commands).toHaveLength(1);
  const recorded = readdirSync(join(directory, 'audit')).map((file) => readFileSync(join(directory, 'audit', file)));
  expect(recorded.join()).toMatch(/"what":"removeNode".*"path":"nodes\/node-2".*"result":"begun"/);
});
