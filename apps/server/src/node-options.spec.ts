import { expect, test } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { membershipSettings } from './node-options.js';
import { EngramError } from '@engram/kernel';

const three = { ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3' };
const dns = { ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'dns', ENGRAM_CLUSTER_DISCOVERY_DNS_NAME: 'engram.example' };
const seeds = (length: number) => ({
  ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: Array.from({ length }, (_, at) => `127.0.0.1:${7000 + at}`).join(),
});

test.for([
  ['that discovers its peers waits', { ...three, ...dns }, true],
  ['with more seeds than founders waits', { ...three, ...seeds(4) }, true],
  ['whose seeds are the founders does not wait', { ...three, ...seeds(3) }, false],
  ['that forms no cluster by itself does not wait', dns, false],
] as const)('a new server %s for silent seeds', ([, env, waits]) => {
  const { config } = resolveConfig({ env: { ENGRAM_CLUSTER_ENABLED: 'true', ...env }, flags: {} });
  expect(membershipSettings(config, { host: {} }).mayOutnumberFounders).toBe(waits);
});

const multicast = {
  ENGRAM_CLUSTER_ENABLED: 'true',
  ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'multicast',
  ENGRAM_CLUSTER_DISCOVERY_MULTICAST_REFRESH_MS: '1h',
};

test.for([
  ['ENGRAM_MEMORY_FLUSH_AT_OPERATIONS', 65_536, {}],
  ['ENGRAM_SERVER_HEADERS_TIMEOUT_MS', 300_000, {}],
  ['ENGRAM_LIMITS_LINE_BYTES', 2 ** 25, { ENGRAM_LIMITS_REQUEST_BYTES_IN_FLIGHT: '32MiB' }],
  ['ENGRAM_CLUSTER_DISCOVERY_MULTICAST_INTERVAL_MS', 60_000, multicast],
] as const)('the configuration refuses %s above %i, with which no node starts', ([name, most, env]) => {
  const check = (value: number) => () => resolveConfig({ env: { ...env, [name]: String(value) }, flags: {} });
  expect(check(most)).not.toThrow();
  expect(check(most + 1)).toThrow(expect.objectContaining({ code: 'invalid_config' }));
});

test('a wrong option of the membership is blamed on the configuration, and no other failure is', () => {
  const { config } = resolveConfig({
    env: { ENGRAM_CLUSTER_ENABLED: 'true', ENGRAM_CLUSTER_ADVERTISE: '127.0.0.1:7000' },
    flags: {},
  });
  const { reword, advertise } = membershipSettings(config, { host: {} });
  const failure = (code) => new EngramError(code, 'wrong', { hint: 'Rename it.' });
  expect(advertise).toBe('127.0.0.1:7000');
  expect(reword(failure('invalid_options'))).toMatchObject({
    code: 'invalid_config',
    message: 'wrong',
    hint: expect.stringContaining('cluster.swim'),
  });
  expect(reword(failure('id_conflict'))).toMatchObject({ code: 'invalid_config', hint: 'Rename it.' });
  for (const other of [failure('disk_full'), new Error('bug')]) expect(reword(other)).toBe(other);
});
