import { instant, plusMs, Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { DiscoveryCore, lonelyRefreshFactor, Neighbours, readEndpoint, spelled, type SourceRules } from './index.js';

const now = instant(0);

test('ask starts a look-up, and own takes an address out of the set', () => {
  const source: SourceRules = { name: 'dns', refreshMs: 1_000, timeoutMs: 100, watches: false, registers: false };
  const core = new DiscoveryCore([source], Random.fromSeed(1), { self: [], endpointsMax: 8, refreshMinMs: 100 });
  expect(core.handle({ kind: 'ask' }, now)).toEqual([{ kind: 'look-up', source: 'dns', attempt: 1 }]);
  core.handle({ kind: 'answered', source: 'dns', attempt: 1, answer: { endpoints: ['a:1', 'b:1'] } }, now);
  expect(core.handle({ kind: 'own', own: ['a:1'] }, now)).toMatchObject([
    { kind: 'endpoints-changed', removed: ['a:1'] },
  ]);
});

test('Neighbours drops the nodes that left or stopped announcing', () => {
  const neighbours = new Neighbours(8);
  for (const nodeId of ['a', 'b'])
    neighbours.announced({ nodeId, startedAtMs: 1, sequence: 1, endpoint: `${nodeId}:1`, everyMs: 10 }, now);
  expect(neighbours.left({ nodeId: 'a', startedAtMs: 1, sequence: 2 })).toBe(true);
  expect(neighbours.endpoints()).toEqual(['b:1']);
  expect(neighbours.forget(plusMs(now, 30))).toBe(true);
  expect(neighbours.endpoints()).toEqual([]);
});

test('the renamed functions and constants keep their values', () => {
  expect(spelled(readEndpoint('[0:0::1]:80')!)).toBe('[::1]:80');
  expect(readEndpoint('no endpoint')).toBeUndefined();
  expect(lonelyRefreshFactor).toBe(6);
});
