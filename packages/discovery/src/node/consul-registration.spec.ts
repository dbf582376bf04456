/** Renewals against a scripted server. `consul-registration.slow.spec.ts` uses a real Consul. */
import { expect, onTestFinished, test } from 'vitest';
import { forever, ScriptedServer } from '../../test/scripted-server.js';
import { ConsulAgent } from './consul-agent.js';
import { ConsulRegistration } from './consul-registration.js';
import { serviceDefinition } from './consul-service.js';

const self = { cluster: 'orders', nodeId: 'api-1', swim: '10.0.0.1:7946' };
const patiently = { interval: 5, timeout: 60_000 };

async function registered() {
  const state = { token: 'first', status: 200, hasService: false };
  const server = await ScriptedServer.start(({ path }, response) => {
    if (path.endsWith('/register') && state.status === 200) state.hasService = true;
    response.writeHead(state.hasService ? state.status : 500).end();
  });
  onTestFinished(() => server[Symbol.asyncDispose]());
  const base = new URL(server.url);
  const agent = new ConsulAgent({ source: 'consul', base, token: () => state.token, timeoutMs: 60_000 });
  const definition = serviceDefinition({ service: 'engram', instance: 'a', ttlMs: 30 }, self);
  const registration = new ConsulRegistration(agent, definition, 30);
  onTestFinished(() => registration.abandon());
  await registration.start(forever.signal);
  const tokensOf = (part) =>
    server.asked.filter(({ path }) => path.includes(part)).map(({ headers }) => headers['x-consul-token']);
  return { state, registration, tokensOf };
}

test('a renewal passes the check, and does not register again', async () => {
  const { tokensOf } = await registered();
  await expect.poll(() => tokensOf('/check/pass/').length, patiently).toBeGreaterThan(1);
  expect(tokensOf('/register')).toHaveLength(1);
});

test('a service that the agent has lost is registered again', async () => {
  const { state } = await registered();
  state.hasService = false;
  await expect.poll(() => state.hasService, patiently).toBe(true);
});

test('a service is registered again with a new token', async () => {
  const { state, tokensOf } = await registered();
  state.token = 'second';
  await expect.poll(() => tokensOf('/register'), patiently).toEqual(['first', 'second']);
});

test('a failed renewal is reported until one succeeds', async () => {
  const { state, registration } = await registered();
  state.status = 403;
  await expect.poll(() => registration.lastError, patiently).toMatch('status 403');
  state.status = 200;
  await expect.poll(() => registration.lastError, patiently).toBeUndefined();
});
