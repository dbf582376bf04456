import { once } from 'node:events';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { nodesOfTest } from './real-nodes.js';
import { site } from './session-site.js';

test('a request that is still running undoes no logout', async () => {
  const [node] = await nodesOfTest(1);
  for (const [query, resave, logout] of [
    ['longer=1', false, '/logout'],
    ['change=1', false, '/logout'],
    ['change=1&reload=1', false, '/logout'],
    ['longer=1', true, '/logout'],
    ['longer=1', true, '/forget'],
  ]) {
    const [one, other] = [await site(node, { resave }), await site(node)];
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
  const { ask } = await site((await nodesOfTest(1))[0]);
  await expect(ask('/login?padding=2000000')).rejects.toThrow('fetch failed');
});

test('a session lives as long as its cookie, and a request renews it only if that matters', async () => {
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
