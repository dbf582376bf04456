import { expect, test } from 'vitest';
import { rateLimitStore } from './express-rate-limit.js';
import { sessionStore } from './express-session.js';
import { keyvStore } from './keyv.js';

const adapters = { sessionStore, keyvStore, rateLimitStore: (node, options) => rateLimitStore(node, 'api', options) };

test.each([
  ...['get', 'set', 'touch', 'destroy', 'all', 'length', 'clear'].map((method) => ['sessionStore', method]),
  ...['get', 'set', 'delete', 'clear'].map((method) => ['keyvStore', method]),
  ...['get', 'increment', 'decrement', 'resetKey', 'resetAll'].map((method) => ['rateLimitStore', method]),
])('%s passes timeoutMs on to every call of its %s', async (name, method) => {
  const [timeouts, value] = [new Set(), { cookie: '{}', data: '{}' }];
  const verbOf =
    (_, verb) =>
    (...given) => {
      if (verb === 'failingFast') return undefined;
      timeouts.add(given.at(-1)?.timeoutMs);
      return verb === 'scan' ? [['key', value]] : Promise.resolve({ value, version: 1, ttlMs: 1 });
    };
  const adapter = adapters[name]({ store: () => new Proxy({}, { get: verbOf }) }, { timeoutMs: 77 });
  adapter.init?.({ windowMs: 5 });
  await adapter[method](
    ...(/all|length|clear/.test(method) ? [] : /^(set|touch)/.test(method) ? ['key', { cookie: {} }] : ['key']),
  );
  expect([...timeouts]).toEqual([77]);
});
