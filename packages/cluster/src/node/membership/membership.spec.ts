import { expect, test } from 'vitest';
import { isAliveIn, isLostIn, SingleNodeMembership } from './membership.js';

test('a node that runs alone knows only itself, and forms no cluster', async () => {
  const membership = new SingleNodeMembership('a', 5);
  await membership.join({ grpc: 'a:1' });
  expect(membership.node('a')).toEqual({
    id: 'a',
    state: 'alive',
    epoch: 1,
    incarnation: 0,
    changedAtMs: 5,
    self: true,
    services: { grpc: 'a:1' },
  });
  expect([membership.stateOf('a'), membership.stateOf('b'), membership.discoveryHealth()]).toEqual([
    'alive',
    undefined,
    undefined,
  ]);
  await expect(membership.initialize()).rejects.toMatchObject({ code: 'runs_alone' });
});

test.each([
  ['alive', 0, true, false],
  ['suspect', 0, true, false],
  ['left', 0, false, false],
  ['dead', 0, false, true],
  ['dead', Infinity, false, false],
  [undefined, 0, false, false],
])('a node that is %s since %d is alive: %s, and lost: %s', (state, changedAtMs, ...expected) => {
  const membership = { node: () => state && { state, changedAtMs }, stateOf: () => state };
  expect([isAliveIn(membership)('a'), isLostIn(membership)('a')]).toEqual(expected);
});
