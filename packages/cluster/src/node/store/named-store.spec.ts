import { expect, test } from 'vitest';
import { anyVersion, packNumber, underLease } from '../../core/store/commands.js';
import { never } from '../../core/store/rows.js';
import { NamedStore } from './named-store.js';

function storeWith(response = {}, primaries = {}) {
  const sent = [];
  const call = async (_partition, request, timeoutMs) => {
    sent.push({ ...request, timeoutMs });
    return { outcome: 'done', value: packNumber(1), version: 1, expiresAt: never, now: 10, ...response };
  };
  const callWatch = { run: (_method, _name, run) => run() };
  return { sent, store: new NamedStore('n', { partitions: 1, primaries, caller: { call }, callWatch }) };
}

test.each([
  ['key', 'get', [7]],
  ['key', 'get', ['é'.repeat(513)]],
  ['key', 'get', ['\ud800']],
  ['consistency', 'get', ['k', { consistency: 'any' }]],
  ['timeoutMs', 'get', ['k', { timeoutMs: -1 }]],
  ...[0, '5', NaN].map((ttlMs) => ['ttlMs', 'set', ['k', 1, { ttlMs }]]),
  ...[undefined, -1, 0.5].map((ifVersion) => ['ifVersion', 'delete', ['k', { ifVersion }]]),
  ['ifAbsent', 'set', ['k', 1, { ifAbsent: 1 }]],
  ['ifAbsent', 'set', ['k', 1, { ifAbsent: true, ifVersion: 0 }]],
  ...['1', -(2 ** 53), NaN].map((by) => ['by', 'increment', ['k', by]]),
  ['change', 'update', ['k', 1]],
])('a wrong %s of %s is named, and nothing is sent (%#)', async (option, method, args) => {
  const { store, sent } = storeWith();
  await expect(store[method](...args)).rejects.toMatchObject({ details: { option } });
  expect(sent).toEqual([]);
});

test.each([
  ['get', ['é'.repeat(512)], { key: `\x01n${'\xc3\xa9'.repeat(512)}`, value: '', timeoutMs: undefined }],
  ['get', ['k', { consistency: 'lease', timeoutMs: 5 }], { value: underLease, timeoutMs: 5 }],
  ['set', ['k', 1, { ttlMs: Infinity }], { ifVersion: anyVersion, ttlMs: never }],
  ['set', ['k', 1, { ifAbsent: true, ttlMs: 5 }], { ifVersion: 0, ttlMs: 5 }],
  ['delete', ['k', { ifVersion: 0 }], { ifVersion: 0 }],
  ['increment', ['k', 2 ** 53 - 1], { value: packNumber(2 ** 53 - 1) }],
])('%s passes its arguments on (%#)', async (method, args, request) => {
  const { store, sent } = storeWith();
  await store[method](...args);
  expect(sent).toMatchObject([request]);
});

test.each([
  ['full', 'has no room'],
  ['not-a-number', 'is no number'],
  ['out-of-range', 'beyond 2^53'],
])('the outcome %s is an error', async (outcome, words) => {
  await expect(storeWith({ outcome }).store.increment('k')).rejects.toThrow(words);
});

test.each([
  [never, undefined],
  [15.5, 5],
  [10, 1],
])('an entry that expires at %d has the ttl %s', async (expiresAt, ttlMs) => {
  expect(await storeWith({ expiresAt }).store.getEntry('k')).toEqual({ value: 1, version: 1, ttlMs });
});

test.each([
  ['get', [], { consistency: 'quorum' }],
  ['set', [1], { ttlMs: 1, ifVersion: 1 }],
  ['delete', [], {}],
  ['increment', [1], { ttlMs: 1 }],
])('%s takes its options and no others', async (method, args, options) => {
  const { store, sent } = storeWith();
  await store[method]('k', ...args, { ...options, timeoutMs: 5 });
  await expect(store[method]('k', ...args, { expires: 1 })).rejects.toThrow('expires');
  expect(sent).toMatchObject([{ timeoutMs: 5 }]);
});

test.each([
  ['listener', (store) => store.watch('k')],
  ['expires', (store) => store.update('k', () => 1, { expires: 1 })],
  ['expires', (store) => store.scan('', { expires: 1 }).next()],
])('a wrong %s is refused (%#)', async (words, call) => {
  await expect(async () => call(storeWith().store)).rejects.toThrow(words);
});

test.each([
  ['done', [true, true, { value: 1, version: 1 }]],
  ['unmet', [false, false, 'unmet']],
])('the outcome %s of a set, a delete and a hit', async (outcome, expected) => {
  const { store } = storeWith({ outcome });
  expect([await store.set('k', 1), await store.delete('k'), await store.tally('tally', 'k', 1, 5, {})]).toEqual(
    expected,
  );
});
