import { systemHost } from '@engram/kernel/node';
import { expect, test } from 'vitest';
import { callOptionsOf, checkName, deleteAll, hostOf, readOptionsOf, storeKeyOf } from './adapter-store.js';
import { rateLimitStore } from './express-rate-limit.js';
import { sessionStore } from './express-session.js';
import { keyvStore } from './keyv.js';
import { schedule } from './schedule.js';

test.each([rateLimitStore, sessionStore, keyvStore, schedule])('%o refuses a node that was not awaited', (adapter) => {
  expect(() => adapter(Promise.resolve())).toThrow(`${adapter.name} takes the result of openCluster`);
});

test.each([7, '', 'é'.repeat(101)])('a name has 1 to 200 bytes (%#)', (name) => {
  for (const adapter of [rateLimitStore, schedule])
    expect(() => adapter({ store() {} }, name)).toThrow('1 to 200 bytes');
  expect(() => checkName('é'.repeat(100))).not.toThrow();
});

test.each([
  ['é'.repeat(512), true],
  ['é'.repeat(513), false],
  ['a\0', true],
  ['\0a', false],
  ['\ud800', false],
])('only a key that the store takes, and that looks like no hash, stays as it is (%#)', (key, stays) => {
  expect(storeKeyOf(key)).toEqual(stays ? key : expect.stringMatching(/^.[\w+/]{43}=$/));
});

test.each([
  ['openCluster', { busOf() {}, host: 'own' }, 'own', 'lease'],
  ['startClusterNode', { swim: { host: 'own' } }, 'own', undefined],
  ['a program', {}, systemHost, undefined],
])('the machine and the reads of a node from %s', (_, node, host, consistency) => {
  expect([hostOf(node), readOptionsOf(node, callOptionsOf({ timeoutMs: 5 }))]).toEqual([
    host,
    { timeoutMs: 5, consistency },
  ]);
});

test('clearing deletes every key, 256 at a time', async () => {
  let [open, most, deleted] = [0, 0, 0];
  const remove = () => ((most = Math.max(most, ++open)), Promise.resolve().then(() => (open--, deleted++)));
  await deleteAll({ scan: () => Array(300).entries(), delete: remove }, {});
  expect([most, deleted]).toEqual([256, 300]);
});
