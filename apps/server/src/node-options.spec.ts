import { expect, test } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { membershipSettings } from './node-options.js';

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
