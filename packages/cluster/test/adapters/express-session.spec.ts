import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sessionStore } from '../../src/adapters/express-session.js';
import { visit } from './generated-site.js';
import { nodesOfTest, realNodes } from './real-nodes.js';
import { site } from './session-site.js';

let shared;
beforeAll(async () => void (shared = await realNodes(1, 1)), 60_000);
afterAll(() => shared.close(), 60_000);

test('a request that is still running undoes no logout', async () => {
  const [node] = shared.nodes;
  const [plain, resaving, other] = [await site(node), await site(node, { resave: true }), await site(node)];
  for (const [query, resave, logout] of [
    ['longer=1', false, '/logout'],
    ['change=1', false, '/logout'],
    ['change=1&reload=1', false, '/logout'],
    ['longer=1', true, '/logout'],
    ['longer=1', true, '/forget'],
  ]) {
    const one = resave ? resaving : plain;
    const cookie = await one.login();
    const slow = one.ask(`/slow?${query}`, cookie);
    await once(one.gate, 'waits');
    await (await other.ask(logout, cookie)).text();
    one.gate.emit('go');
    await (await slow).text();
    expect(await other.user(cookie), `${query} ${logout}`).toBeNull();
  }
  expect(node.metrics().store.keys).toBe(1);
});

test('a login that cannot be saved does not look like a success', async () => {
  const { ask } = await site(shared.nodes[0]);
  await expect(ask('/login?padding=1050000')).rejects.toThrow('fetch failed');
});

test('a session lives as long as its cookie, and a request renews it only if that matters @slow', async () => {
  const [node] = await nodesOfTest(1);
  const { store, login, user } = await site(node, { cookie: { maxAge: 10 * 86_400_000 } });
  const call = (method, ...args) => promisify(store[method]).call(store, ...args);
  const cookie = await login();
  const [id] = Object.keys(await call('all'));
  const rows = node.store('express-session:sessions');
  const { version, value } = await rows.getEntry(id);
  await user(cookie);
  expect((await rows.getEntry(id)).version).toBe(version);

  await rows.set(id, value, { ttlMs: 3_600_000 });
  await user(cookie);
  expect((await rows.getEntry(id)).ttlMs).toBeGreaterThan(9 * 86_400_000);

  // The clock of the process that saved it was behind.
  await call('set', 'skewed', { cookie: { originalMaxAge: 3_600_000, expires: new Date(0) } });
  await call('set', 'over', { cookie: { expires: new Date(0) } });
  expect(await call('length')).toBe(2);
  await call('clear');
  expect(await user(cookie)).toBeNull();
});

test('responses arrive whole, and only after what their handlers did not await @slow', async () => {
  const [node] = await nodesOfTest(1);
  // The calls of the first process are long on their way.
  const delayed = (store) =>
    new Proxy(store, {
      get:
        (_, method) =>
        (...args) =>
          sleep(10).then(() => store[method](...args)),
    });
  const stores = [sessionStore({ store: (name) => delayed(node.store(name)) }), sessionStore(node)];
  const table = [
    [['count', 'save'], 'redirect', 0, 23, { cookie: 0, views: 1 }],
    [['count'], 'writeHead', 0, 5, { cookie: 0, views: 2 }],
    [['count', 'save'], 'send', 16, 2_048, { cookie: 0, views: 3 }],
    [['count', 'save'], 'stream', 800, 102_400, { cookie: 0, views: 4 }],
    [['count'], 'send', 8_000, 1_024_000, { cookie: 0, views: 5 }],
    [['there and back'], 'end', 0, 0, { cookie: 0, views: 5 }],
    [['remember'], 'end', 0, 0, { cookie: 24, views: 5 }],
    [['destroy'], 'redirect', 0, 23, { cookie: 0 }],
  ];
  const look = { steps: [], response: 'end' };
  const requests = table.flatMap(([steps, response, rows]) => [{ steps, response, rows, value: 1 }, look]);
  const seen = await visit(stores, { compresses: true, requests });
  expect(table.map((_, at) => [seen[2 * at].body[0], JSON.parse(seen[2 * at + 1].session[0])])).toEqual(
    table.map((row) => row.slice(3)),
  );
});

test('a renewal keeps the maxAge that another request has saved, and a maxAge of 0 ends a session @slow', async () => {
  const store = sessionStore((await nodesOfTest(1))[0]);
  await store.set('id', { cookie: { originalMaxAge: 3_600_000 } });
  const [slow, quick] = [await store.get('id'), await store.get('id')];
  quick.cookie.originalMaxAge = 86_400_000;
  await store.touch('id', quick);
  slow.cookie.originalMaxAge--;
  await store.touch('id', slow);
  expect(await store.get('id')).toEqual(quick);

  await store.set('copy', quick);
  await store.touch('id', { cookie: { originalMaxAge: 0 } });
  expect(await store.ids()).toEqual(['copy']);
});
