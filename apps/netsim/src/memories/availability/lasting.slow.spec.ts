import { expect, test } from 'vitest';
import { seeds } from '../../../../../tools/testing/test-tier.js';
import { lastingCondition } from './lasting.js';

const kept = { refused: [], lost: 0 };

test.each([
  { nodes: 3, condition: { kind: 'deaf', node: 'n1', port: undefined }, disturbance: 'nothing' },
  { nodes: 5, condition: { kind: 'no-accept', port: 50051 }, disturbance: 'the restart of another node' },
  { nodes: 5, condition: { kind: 'deaf', port: 7946 }, disturbance: 'a deploy of all' },
  { nodes: 4, condition: 'no descriptors', disturbance: 'a lull' },
])('calls succeed, and a ready node serves, under %j', async (staging) => {
  expect(await lastingCondition(seeds(1)[0], staging)).toMatchObject(kept);
});

test.each(seeds(1, 2))('the same holds under the condition of seed %i', async (seed) => {
  expect(await lastingCondition(seed)).toMatchObject(kept);
});
