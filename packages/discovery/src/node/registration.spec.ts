import { expect, test } from 'vitest';
import { createDiscovery } from '../index.js';

const self = { cluster: 'shop', name: 'api-1', swim: ' 10.0.0.1:7946' };
const never = () => new Promise<never>(() => undefined);

function discoveryWith(methods: object) {
  const source = { name: 'registry', refreshMs: 60_000, timeoutMs: 60_000, lookUp: never, ...methods };
  return createDiscovery({ sources: [source] });
}

test('a source receives the name of the node, and its address without white space', async () => {
  const registered = [];
  await using discovery = discoveryWith({ register: async (given) => registered.push(given) });
  await discovery.register(self);
  expect(registered).toMatchObject([{ nodeId: 'api-1', swim: '10.0.0.1:7946' }]);
});

test('an abort ends the wait of register', async () => {
  const stop = new AbortController();
  const register = () => {
    stop.abort(new Error('stopped'));
    return never();
  };
  await using discovery = discoveryWith({ register });
  await expect(discovery.register(self, { signal: stop.signal })).rejects.toThrow('stopped');
});

test('an abort ends the wait of deregister', async () => {
  const stop = new AbortController();
  const deregister = () => {
    stop.abort(new Error('stopped'));
    return never();
  };
  await using discovery = discoveryWith({ register: async () => undefined, deregister });
  await discovery.register(self);
  await expect(discovery.deregister({ signal: stop.signal })).rejects.toThrow('stopped');
});
