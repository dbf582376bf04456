import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, onTestFinished, test, vi } from 'vitest';
import { rateLimitStore } from '../../../src/adapters/express-rate-limit.js';
import { sessionStore } from '../../../src/adapters/express-session.js';
import { ClusterDriver } from '../../../src/node/cluster-driver.js';
import { Router } from '../../../src/open/client/router.js';
import { smallLayOut as tuning } from '../short-log.js';
import { Directory, key, peers, Processes } from './processes.js';

async function started({ hasPeers = false, partitions = 1 } = {}) {
  const [world, directory] = [new Processes(1, 0), new Directory('a')];
  const local = { directory, tuning, options: { partitions } };
  const nodes = hasPeers
    ? [...'abc'].map((id) => world.add({ directory: new Directory(id), tuning, options: { peers, key, partitions } }))
    : [world.add(local)];
  const client = world.add(hasPeers ? { options: { peers, key, partitions } } : local);
  await world.ready();
  const { cluster } = client;
  await world.settle(cluster.store().scan().next());
  function limiter(limit: number, more = {}) {
    const store = rateLimitStore(cluster, 'api');
    store.init({ limit, windowMs: 600_000, ...more });
    const admitted = async (length: number, user = 'ann') =>
      (await world.settle(Promise.all(Array.from({ length }, () => store.increment(user))))).filter(
        ({ totalHits }) => totalHits <= limit,
      ).length;
    return { store, admitted };
  }
  return { world, nodes, cluster, limiter };
}

function spy(of: object, method: string) {
  const spied = vi.spyOn(of, method);
  onTestFinished(() => spied.mockRestore());
  return spied;
}

test.each([
  [20, 50],
  [100, 100],
])('a limit of %i is exact for %i hits, which take one write, and refused hits none', async (limit, hits) => {
  const { world, limiter } = await started();
  const [{ admitted }, writes] = [limiter(limit), spy(ClusterDriver.prototype, 'write')];
  expect([await admitted(hits), writes.mock.calls.length]).toEqual([limit, 0]);
  for (let round = 0; round < 3; round++) {
    await world.run(2_100);
    expect([await admitted(3), writes.mock.calls.length]).toEqual([0, 1]);
  }
});

test.each([
  ['a small limit survives a crash', 5, 0, 'kill'],
  ['a large one survives it after two seconds', 50, 2_100, 'kill'],
  ['a large one survives a close', 50, 0, 'stop'],
])('%s', async (_, limit, waitMs, how) => {
  const { world, nodes, limiter } = await started();
  const { admitted } = limiter(limit);
  await admitted(3);
  await world.run(waitMs);
  nodes[0][how]();
  await world.run(100);
  expect(await admitted(limit + 5)).toBe(limit - 3);
  const writes = spy(ClusterDriver.prototype, 'write');
  expect([await admitted(1), writes.mock.calls.length]).toEqual([0, 0]);
});

test.each([
  ['kill', 12],
  ['stop', 21],
])('of hits below 1 %% of the limit, only a crash forgets any: %s', async (how, totalHits) => {
  const { world, nodes, limiter } = await started();
  const { store, admitted } = limiter(1_000);
  for (const hits of [12, 9]) await admitted(hits).then(() => world.run(2_100));
  nodes[0][how]();
  await world.run(100);
  expect(await world.settle(store.get('ann'))).toMatchObject({ totalHits });
});

test('a read under the lease sees a write that has arrived, and an expiry', async () => {
  const { world, nodes, cluster } = await started();
  const [writer, read] = [nodes[0].cluster.store(), () => cluster.store().get('a', { consistency: 'lease' })];
  const write = ClusterDriver.prototype.write;
  let reading;
  spy(ClusterDriver.prototype, 'write').mockImplementationOnce(async function (...args) {
    reading = read();
    await cluster.host.sleep(50);
    return write.apply(this, args);
  });
  await world.settle(writer.set('a', 1, { ttlMs: 200 }));
  expect(await world.settle(reading)).toBe(1);
  await world.run(200);
  expect(await world.settle(read())).toBeUndefined();
});

test('no hit is lost in a rolling restart @slow', async () => {
  const { world, nodes, limiter } = await started({ hasPeers: true, partitions: 3 });
  const [{ store, admitted }, users] = [limiter(1_000), [...'abcdefgh']];
  let rounds = 0;
  for (const node of nodes) {
    for (node.stop(); node.isAlive; rounds++) for (const user of users) await admitted(1, user);
    node.restart();
    await world.ready();
  }
  for (const user of users) expect(await world.settle(store.get(user))).toMatchObject({ totalHits: rounds });
});

test('resets reach the hits that are not saved yet', async () => {
  const { world, limiter } = await started({ partitions: 2 });
  const { store, admitted } = limiter(20);
  await admitted(30);
  void store.resetKey('ann');
  expect(await admitted(30)).toBe(20);
  await world.settle(store.resetAll());
  expect(await world.settle(store.get('ann'))).toBeUndefined();
});

test('taking a refused hit back admits no further one', async () => {
  const { world, limiter } = await started();
  const { store, admitted } = limiter(2, { skipFailedRequests: true });
  expect([await admitted(2), await admitted(1)]).toEqual([2, 0]);
  await world.settle(store.decrement('ann'));
  expect(await admitted(1)).toBe(0);
});

test('a request reads its session once, without a confirmation', async () => {
  const { world, cluster } = await started();
  const sessions = sessionStore(cluster);
  await world.settle(sessions.set('id', { cookie: { originalMaxAge: 100_000 } }));
  const [served, confirmed] = [spy(Router.prototype, 'send'), spy(ClusterDriver.prototype, 'checkEpoch')];
  await world.settle(sessions.touch('id', await world.settle(sessions.get('id'))));
  await world.settle(sessions.set('id', Object.assign(await world.settle(sessions.get('id')), { user: 'ann' })));
  const slow = await world.settle(sessions.get('id'));
  await world.run(2_000);
  await world.settle(sessions.touch('id', slow));
  expect([served.mock.calls.map(([, , { verb }]) => verb).join(), confirmed.mock.calls]).toEqual([
    'get,get,set,get,set',
    [],
  ]);
});

test('a read is confirmed unless it asks for the lease, and the primary has one', async () => {
  const { world, cluster } = await started();
  const confirmed = spy(ClusterDriver.prototype, 'checkEpoch');
  await world.settle(
    Promise.all(['lease', 'lease', undefined].map((consistency) => cluster.store().get('a', { consistency }))),
  );
  expect(confirmed).toHaveBeenCalledTimes(1);
  spy(ClusterDriver.prototype, 'leads').mockReturnValue(false);
  await world.settle(cluster.store().get('a', { consistency: 'lease' }));
  expect(confirmed).toHaveBeenCalledTimes(2);
  await expect(cluster.store().get('a', { consistency: 'weak' })).rejects.toThrow('consistency');
});

test('an update that waits for other calls of its key runs in the context of its own request', async () => {
  const { world, cluster } = await started();
  const [store, tenant] = [cluster.store(), new AsyncLocalStorage()];
  onTestFinished(() => tenant.disable());
  const updates = ['a', 'b', 'c'].map((name) => tenant.run(name, () => store.update('k', () => tenant.getStore())));
  expect(await world.settle(Promise.all(updates))).toEqual(['a', 'b', 'c']);
});

test.each([
  ['extends a session', [], 'ann'],
  ['revives no destroyed session', ['destroy'], undefined],
  ['undoes no later login', ['destroy', 'set'], 'bob'],
])('a renewal that arrives after its response %s', async (_, meanwhile, user) => {
  const { world, nodes, cluster } = await started();
  const [here, there] = [sessionStore(cluster), sessionStore(nodes[0].cluster)];
  const cookie = { originalMaxAge: 5_000 };
  await world.settle(here.set('id', { cookie, user: 'ann' }));
  await world.run(2_000);
  const session = await world.settle(here.get('id'));
  const send = Router.prototype.send;
  let arrive;
  spy(Router.prototype, 'send').mockImplementationOnce(function (...args) {
    return new Promise((resolve) => (arrive = resolve)).then(() => send.apply(this, args));
  });

  await world.settle(here.touch('id', session));
  if (meanwhile.includes('destroy')) await world.settle(there.destroy('id'));
  if (meanwhile.includes('set')) await world.settle(there.set('id', { cookie, user: 'bob' }));
  arrive();
  await world.run(4_000);

  expect((await world.settle(there.get('id')))?.user).toBe(user);
});
