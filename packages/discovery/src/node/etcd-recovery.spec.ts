/** Recovery from what etcd forgets, against a scripted server. `etcd-source.slow.spec.ts` uses a real etcd. */
import { expect, onTestFinished, test } from 'vitest';
import { closedPort, forever, ScriptedServer, sendJson } from '../../test/scripted-server.js';
import { EtcdClient } from './etcd-client.js';
import { EtcdRegistration } from './etcd-registration.js';
import { etcdSource } from './etcd-source.js';

const timeoutMs = 60_000;
const patiently = { interval: 5, timeout: timeoutMs };

test('a registration outlasts an outage, a lost lease and a deleted key, and then revokes its latest lease', async () => {
  const etcd: { lease?: string; leaseOfKey?: string; isDown?: boolean } = {};
  let leases = 0;
  await using server = await ScriptedServer.start(({ path, body }, response) => {
    const request = JSON.parse(body);
    if (etcd.isDown) return sendJson(response, { message: 'etcdserver: no leader' }, 503);
    if (path.endsWith('/grant')) return sendJson(response, { ID: (etcd.lease = `${++leases}`) });
    if (path.endsWith('/keepalive'))
      return sendJson(response, { result: request.ID === etcd.lease ? { TTL: '1' } : {} });
    const lease = request.ID ?? (request.success?.[0].request_put ?? request).lease;
    if (lease !== etcd.lease) return sendJson(response, { message: 'etcdserver: requested lease not found' }, 404);
    etcd.leaseOfKey = path.endsWith('/revoke') ? undefined : lease;
    sendJson(response, {});
  });
  const client = new EtcdClient({ source: 'etcd', endpoints: [server.address], timeoutMs });
  const registration = new EtcdRegistration(client, 'a2V5', 'dmFsdWU=', 30);
  onTestFinished(() => registration.abandon());
  await registration.start(forever.signal);

  Object.assign(etcd, { isDown: true, lease: undefined, leaseOfKey: undefined });
  await expect.poll(() => registration.lastError, patiently).toMatch('no leader');
  etcd.isDown = false;
  await expect.poll(() => [etcd.leaseOfKey, registration.lastError], patiently).toEqual(['2', undefined]);
  etcd.leaseOfKey = undefined;
  await expect.poll(() => etcd.leaseOfKey, patiently).toBe('2');
  await registration.remove(forever.signal);
  expect(server.asked.find(({ path }) => path.endsWith('/revoke'))?.body).toBe('{"ID":"2"}');
});

test('a look-up passes a member that is down, and replaces a token that has expired', async () => {
  let token = 'first';
  await using server = await ScriptedServer.start(({ path, headers }, response) => {
    if (path.endsWith('/authenticate')) sendJson(response, { token });
    else if (headers.authorization === token) sendJson(response, { header: { revision: '7' } });
    else sendJson(response, { message: 'etcdserver: invalid auth token' }, 401);
  });
  const endpoints = [`127.0.0.1:${await closedPort()}`, server.address];
  const source = etcdSource({ endpoints, credentials: { username: 'engram', password: 'p4ss-w0rd' }, timeoutMs });
  await source.lookUp(forever);
  token = 'second';
  await source.lookUp(forever);
  expect(server.asked.at(-1)!.headers.authorization).toBe('second');
});

async function lookUpAfterRefusal(status, message) {
  await using first = await ScriptedServer.start((_, response) => sendJson(response, { message }, status));
  await using second = await ScriptedServer.start((_, response) => sendJson(response, { header: { revision: '7' } }));
  return await etcdSource({ endpoints: [first.address, second.address], timeoutMs }).lookUp(forever);
}

test.each([
  [400, 'etcdserver: rpc not supported for learner'],
  [400, 'etcdserver: not leader'],
  [404, 'Not Found'],
  [408, 'context canceled'],
  [429, 'etcdserver: too many requests'],
  [499, 'context canceled'],
])('a look-up passes a member that answers %i, %s', async (status, message) => {
  await expect(lookUpAfterRefusal(status, message)).resolves.toEqual({ endpoints: [] });
});

test('a refusal that every member would repeat ends the look-up', async () => {
  await expect(lookUpAfterRefusal(403, 'etcdserver: permission denied')).rejects.toThrow('permission denied');
});

test('a watch whose history is compacted lists again, and goes on after the new revision', async () => {
  const stop = new AbortController();
  const starts: string[] = [];
  await using server = await ScriptedServer.start(({ path, body }, response) => {
    if (path.endsWith('/range')) sendJson(response, { header: { revision: starts.length === 0 ? '7' : '20' } });
    else if (starts.push(JSON.parse(body).create_request.start_revision) === 2) stop.abort();
    else response.end('{"result":{"canceled":true,"compact_revision":"15"}}\n');
  });
  await etcdSource({ endpoints: [server.address], timeoutMs }).watch!(() => undefined, { signal: stop.signal });
  expect(starts).toEqual(['8', '21']);
});
