import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { warningsWith } from '../../test/warnings.js';
import { createDiscovery } from './create-discovery.js';

const settle = () => new Promise((resolve) => setImmediate(resolve));

/** A discovery whose only source refuses each call while `registry.isUp` is false. */
function discoveryWith(options = {}) {
  const registry = { isUp: false };
  const call = async () => {
    if (!registry.isUp) throw new Error('the token has expired');
    return { endpoints: ['10.0.0.1:7946'] };
  };
  const source = { name: 'registry', refreshMs: 10_000, timeoutMs: 1_000, lookUp: call, register: call };
  const clock = new ManualClock();
  const discovery = createDiscovery({ sources: [source], clock, ...options });
  onTestFinished(() => discovery.close());
  return { discovery, registry };
}

test('a source that fails while no peer is known causes one warning, with its name and the cause', async () => {
  const warnings = warningsWith('ENGRAM_SOURCE_FAILED');
  const { discovery } = discoveryWith();
  discovery.start();
  await settle();
  expect(warnings).toEqual([expect.stringMatching(/source registry .* no peer is known.* the token has expired/)]);
  await discovery.discover();
  expect(warnings).toHaveLength(1);
});

test('while peers are known, the third failure in a row causes a warning, in each outage', async () => {
  const warnings = warningsWith('ENGRAM_SOURCE_FAILED');
  const { discovery, registry } = discoveryWith();
  const counts = [];
  discovery.peers();
  for (const isUp of [true, false, false, false, false, true, false, false, false]) {
    registry.isUp = isUp;
    await discovery.discover();
    counts.push(warnings.length);
  }
  expect(counts).toEqual([0, 0, 0, 1, 1, 1, 1, 1, 2]);
});

test('a program that gets the failure as a result or as an event is not warned', async () => {
  const warnings = warningsWith('ENGRAM_SOURCE_FAILED');
  await discoveryWith().discovery.discover();
  const { discovery } = discoveryWith({ onEvent: () => undefined });
  discovery.start();
  await discovery.discover();
  expect(warnings).toEqual([]);
});

test('a registration that is refused causes one warning in each outage', async () => {
  const warnings = warningsWith('ENGRAM_NOT_REGISTERED');
  const { discovery, registry } = discoveryWith();
  const counts = [];
  for (const isUp of [false, false, true, false]) {
    registry.isUp = isUp;
    await discovery.register({ cluster: 'orders', name: 'api-1', swim: '10.0.0.2:7946' });
    counts.push(warnings.length);
  }
  expect(counts).toEqual([1, 1, 1, 2]);
  expect(warnings[0]).toMatch(/cannot find this node.* the token has expired/);
});
